/* options.c - reads the options that dlock-hold@ will get, so that "add" can refuse before it changes anything. */
#include <string.h>

#include "base/cleanup.h"
#include "dlockctl/lease/lease.h"
#include "service.h"

#define WORDS_MAX 256
/* dlock-address needs a lease that lasts longer than the kernel takes to delete an address. */
#define ADDRESS_TTL_MS_MIN 4000

/* Cuts the next word out of *text, without its quotes and backslashes. NULL: there is none. */
static char *take_word(char **text)
{
        char *from = *text + strspn(*text, " "), *word = from, *to = from, quote = 0;

        if (!*from)
                return NULL;
        for (; *from && (quote || *from != ' '); from++) {
                if (*from == '\\' && from[1])
                        *to++ = *++from;
                else if (quote ? *from == quote : *from == '"' || *from == '\'')
                        quote = (char)(quote ? 0 : *from);
                else
                        *to++ = *from;
        }
        *text = from + (*from != 0);
        *to = 0;
        return word;
}

static const char *find_options(char *environment)
{
        for (const char *word; (word = take_word(&environment));)
                if (strncmp(word, "OPTIONS=", strlen("OPTIONS=")) == 0)
                        return word + strlen("OPTIONS=");
        return "";
}

struct lease_times service_check_options(const struct tool *tool, const struct setup *setup, uint32_t ttl_ms)
{
        const struct service_options *options = tool->options;
        const char *unit = setup->units[PART_HOLD];
        const char *times = times_write_service(ttl_ms, (char[TIMES_TEXT_BYTES]){ 0 });
        const char *extra = systemd_runs() ? find_options(phrase("%s", systemctl_get(unit, "Environment"))) : "";
        char *rest = phrase("dlockctl hold %s %s -- lock", times, extra), *words[WORDS_MAX + 1] = { NULL };
        _cleanup_(options_done) struct command_line hold = { .count = 0 };
        struct lease_times planned;
        int count = 0;

        while (count < WORDS_MAX && (words[count] = take_word(&rest)))
                count++;
        if (options_read(&hold, count, words) >= 0 || times_plan_service(hold.options, times, &planned) != 0)
                tool_die(EXIT_USAGE, "nothing was changed: %s has OPTIONS=%s, which come after %s", unit, extra, times);
        if (options->ttl_ms != 0 && planned.ttl_ms != ttl_ms)
                tool_die(EXIT_USAGE, "--ttl would have no effect, because %s has OPTIONS=%s", unit, extra);
        if (options->address_count > 0 && ttl_ms < ADDRESS_TTL_MS_MIN)
                tool_die(EXIT_USAGE, "--address needs a --ttl of 4s or more");
        if (options->address_count > 0 &&
            (((const struct terms *)hold.options)->slots > 1 || planned.ttl_ms < ADDRESS_TTL_MS_MIN))
                tool_die(EXIT_USAGE,
                         "--address does not fit OPTIONS=%s of %s: expected one holder, "
                         "and a --ttl of 4s or more",
                         extra, unit);
        return planned;
}
