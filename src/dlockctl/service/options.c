/* options.c - reads the options that dlock-hold@ will get, so that "add" can refuse before it changes anything. */
#include <string.h>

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

int service_check_options(const struct tool *tool, const struct setup *setup)
{
        static const struct command commands[] = { { "hold", "NAME", 1, 1, "", "", .kind = COMMAND_HOLD }, { 0 } };
        struct tool hold = { .lock_delay_ms = -1, .kill_after_ms = -1 };
        char environment[SERVICE_TEXT_BYTES], line[2 * SERVICE_TEXT_BYTES] = "", *rest = line, **operands;
        char *words[WORDS_MAX + 1] = { NULL };
        struct lease_times times;
        const char *options;
        int count = 0;

        (void)snprintf(environment, sizeof(environment), "%s", systemctl_get(setup->units[PART_HOLD], "Environment"));
        options = find_options(environment);
        text_add(line, sizeof(line), "dlockctl hold " SERVICE_TIMES " %s -- lock", options);
        while (count < WORDS_MAX && (words[count] = take_word(&rest)))
                count++;
        if (options_read(&hold, commands, count, words, &operands) >= 0 || lease_plan_times(&hold, false, &times) != 0)
                return tool_fail(EXIT_USAGE, "nothing was changed: %s has OPTIONS=%s, which come after " SERVICE_TIMES,
                                 setup->units[PART_HOLD], options);
        if (tool->service.address_count > 0 && (hold.slots > 1 || times.ttl_ms < ADDRESS_TTL_MS_MIN))
                return tool_fail(EXIT_USAGE,
                                 "--address does not fit OPTIONS=%s of %s: expected one holder, "
                                 "and a --ttl of 4s or more",
                                 options, setup->units[PART_HOLD]);
        return EXIT_YES;
}
