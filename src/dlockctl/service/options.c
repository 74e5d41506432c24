/* options.c - reads the options that dlock-hold@ will get, so that "add" can refuse before it changes anything. */
#include <string.h>

#include "base/cleanup.h"
#include "base/text.h"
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

int service_check_options(const struct tool *tool, const struct setup *setup, uint32_t ttl_ms,
                          struct lease_times *ret_times)
{
        const struct service_options *options = tool->options;

        _cleanup_(options_done) struct command_line hold = { .count = 0 };
        char environment[SERVICE_TEXT_BYTES], line[2 * SERVICE_TEXT_BYTES] = "", *rest = line;
        char *words[WORDS_MAX + 1] = { NULL };
        char times[TIMES_TEXT_BYTES];
        const char *extra;
        int count = 0;

        (void)snprintf(environment, sizeof(environment), "%s",
                       systemd_runs() ? systemctl_get(setup->units[PART_HOLD], "Environment") : "");
        extra = find_options(environment);
        text_add(line, sizeof(line), "dlockctl hold %s %s -- lock", times_write_service(ttl_ms, times), extra);
        while (count < WORDS_MAX && (words[count] = take_word(&rest)))
                count++;
        if (options_read(&hold, count, words) >= 0 || times_plan_service(hold.options, times, ret_times) != 0)
                return tool_fail(EXIT_USAGE, "nothing was changed: %s has OPTIONS=%s, which come after %s",
                                 setup->units[PART_HOLD], extra, times);
        if (options->ttl_ms != 0 && ret_times->ttl_ms != ttl_ms)
                return tool_fail(EXIT_USAGE, "--ttl would have no effect, because %s has OPTIONS=%s",
                                 setup->units[PART_HOLD], extra);
        if (options->address_count > 0 && ttl_ms < ADDRESS_TTL_MS_MIN)
                return tool_fail(EXIT_USAGE, "--address needs a --ttl of 4s or more");
        if (options->address_count > 0 &&
            (((const struct terms *)hold.options)->slots > 1 || ret_times->ttl_ms < ADDRESS_TTL_MS_MIN))
                return tool_fail(EXIT_USAGE,
                                 "--address does not fit OPTIONS=%s of %s: expected one holder, "
                                 "and a --ttl of 4s or more",
                                 extra, setup->units[PART_HOLD]);
        return EXIT_YES;
}
