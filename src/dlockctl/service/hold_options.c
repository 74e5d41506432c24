/* hold_options.c - splits the command line of a hold unit into words, and parses it.
 *
 * The words are phrases (base/phrase.h), which nobody frees. */
#include "hold_options.h"

#include <string.h>

#include "base/text.h"
#include "dlockctl/lease/lease.h"

#define WORDS_MAX 256
/* dlock-address needs a lease that lasts longer than the kernel takes to delete an address. */
#define ADDRESS_TTL_MS_MIN 4000

/* Splits a text into words at spaces outside quotes: a "b c" d\ e has three. Unlike in a shell, a backslash also
 * escapes inside single quotes. Returns the next word without its quotes and backslashes, and advances *text behind it.
 * Returns NULL at the end. */
static char *take_word(const char **text)
{
        const char *at = *text + strspn(*text, " ");
        char *word = phrase("%s", "");
        char open_quote = '\0';

        if (*at == '\0')
                return NULL;

        for (; *at != '\0'; at++) {
                const bool is_quoted = open_quote != '\0';

                if (*at == ' ' && !is_quoted)
                        break;
                if (*at == '\\' && at[1] != '\0') {
                        at++;
                        phrase_add(&word, "%c", *at);
                } else if (*at == open_quote) {
                        open_quote = '\0';
                } else if (!is_quoted && (*at == '\'' || *at == '"')) {
                        open_quote = *at;
                } else {
                        phrase_add(&word, "%c", *at);
                }
        }
        *text = at;
        return word;
}

/* Returns the number of words. Those beyond WORDS_MAX are dropped. */
static int split_words(const char *text, char *words[WORDS_MAX])
{
        for (int count = 0; count < WORDS_MAX; count++) {
                words[count] = take_word(&text);
                if (!words[count])
                        return count;
        }
        return WORDS_MAX;
}

/* Returns the value of a variable of the unit, or "". */
static const char *read_variable(const char *unit, const char *name)
{
        if (!systemd_runs())
                return "";

        /* For example: LANG=C "OPTIONS=--ttl 30s" */
        const char *environment = systemctl_get(unit, "Environment");
        const char *prefix = phrase("%s=", name);

        for (const char *word = take_word(&environment); word; word = take_word(&environment))
                if (text_after(word, prefix))
                        return word + strlen(prefix);
        return "";
}

struct hold_locks hold_options_find_locks(const char *unit)
{
        const char *lock = read_variable(unit, "LOCK");
        const char *servers = read_variable(unit, "DLOCK_SERVER");
        char *words[WORDS_MAX + 1] = { NULL };
        const int count = split_words(phrase("dlockctl hold %s -- lock", read_variable(unit, "OPTIONS")), words);
        _cleanup_(options_done) struct command_line hold = { .count = 0 };
        struct hold_locks locks = { .count = 0 };

        if (lock[0] == '\0' || options_read(&hold, count, words) != OPTIONS_GO_ON)
                return locks;

        /* The parsed options of "dlockctl hold" begin with the terms of its lease. */
        const struct terms *terms = hold.options;

        locks.names[locks.count++] = lock;
        for (size_t i = 0; i < terms->extra_lock_count; i++)
                locks.names[locks.count++] = phrase("%s", terms->extra_locks[i]);
        if (hold.tool.servers)
                locks.servers = phrase("%s", hold.tool.servers);
        else if (servers[0] != '\0')
                locks.servers = servers;
        return locks;
}

struct lease_times service_check_options(const struct service_options *options, const struct setup *setup,
                                         uint32_t ttl_ms)
{
        const char *unit = setup->units[PART_HOLD];
        const char *times = times_write_service(ttl_ms);
        const char *extra = read_variable(unit, "OPTIONS");
        char *words[WORDS_MAX + 1] = { NULL };
        const int count = split_words(phrase("dlockctl hold %s %s -- lock", times, extra), words);
        _cleanup_(options_done) struct command_line hold = { .count = 0 };
        struct lease_times planned;

        if (options_read(&hold, count, words) != OPTIONS_GO_ON ||
            times_plan_service(hold.options, times, &planned) != 0)
                tool_die(EXIT_USAGE, "nothing was changed: %s has OPTIONS=%s, which come after %s", unit, extra, times);
        if (options->ttl_ms != 0 && planned.ttl_ms != ttl_ms)
                tool_die(EXIT_USAGE, "--ttl would have no effect, because %s has OPTIONS=%s", unit, extra);
        if (options->address_count > 0 && ttl_ms < ADDRESS_TTL_MS_MIN)
                tool_die(EXIT_USAGE, "--address needs a --ttl of 4s or more");

        /* The parsed options of "dlockctl hold" begin with the terms of its lease. */
        const struct terms *terms = hold.options;

        if (options->address_count > 0 && (terms->slots > 1 || planned.ttl_ms < ADDRESS_TTL_MS_MIN))
                tool_die(EXIT_USAGE,
                         "--address does not fit OPTIONS=%s of %s: expected one holder, and a --ttl of 4s or more",
                         extra, unit);
        return planned;
}
