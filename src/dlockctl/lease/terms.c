/* terms.c - the options that say how a lock is acquired, such as --wait, --shared and --also. */
#include "terms.h"

#include <string.h>

#include "base/cleanup.h"
#include "base/parse.h"
#include "base/text.h"
#include "dlockctl/suggest.h"

/* People put the time after --wait, where it would become the name of the lock. */
static int check_word_after_wait(const char *word)
{
        if (strcmp(word, "forever") == 0 || strcmp(word, "infinity") == 0)
                return tool_fail(EXIT_USAGE,
                                 "--wait %s: expected --wait alone to wait without a limit, or --wait -- %s "
                                 "for a lock of that name",
                                 word, word);
        if (!parse_duration_ms(word, &(uint64_t){ 0 }))
                return OPTIONS_GO_ON;
        /* Older versions took a word such as "2w" as a name. That must keep working, so this only warns, and goes
         * on. */
        if (options_has_weeks(word))
                return tool_fail(OPTIONS_GO_ON, "warning: %s is taken as the name of a lock; did you mean --wait=%s?",
                                 word, word);
        return tool_fail(EXIT_USAGE, "--wait %s: expected --wait=%s, or --wait -- %s for a lock of that name", word,
                         word, word);
}

/* The last of --wait and --try counts. */
int terms_take_wait(struct command_line *line, const struct command_option *option, const char *text)
{
        struct terms *terms = line->options;
        bool waits = option->letter == 'w';
        int code = OPTIONS_GO_ON;

        terms->wait_ms = waits ? DLOCK_WAIT_FOREVER : 0;
        if (text)
                code = options_take_value(line, option, text);
        else if (waits && *line->next)
                code = check_word_after_wait(*line->next);
        terms->never_waits = terms->wait_ms == 0;
        return code;
}

/* --exclusive and --shared take no value, so their rows have the number of slots in value.min. */
int terms_take_sharing(struct command_line *line, const struct command_option *option, const char *text)
{
        struct terms *terms = line->options;

        if (terms->sharing && terms->sharing != option)
                return tool_fail(EXIT_USAGE,
                                 "contradictory options: expected one of --exclusive, --shared and --slots");
        terms->sharing = option;
        terms->slots = (uint32_t)option->value.min;
        return text ? options_take_value(line, option, text) : OPTIONS_GO_ON;
}

int terms_check_names(const struct terms *terms, const char *first)
{
        for (size_t i = 0; !terms->exact_name && terms_lock_of(terms, first, i); i++)
                if (suggest_check_name(terms_lock_of(terms, first, i)) != EXIT_YES)
                        return EXIT_USAGE;
        return OPTIONS_GO_ON;
}

bool terms_add_lock(const char *lock, void *terms)
{
        struct terms *all = terms;

        if (all->extra_lock_count < DLOCK_LOCKS_MAX)
                all->extra_locks[all->extra_lock_count++] = lock;
        return true;
}

const char *terms_lock_of(const struct terms *terms, const char *first, size_t number)
{
        if (number > terms->extra_lock_count)
                return NULL;
        return number == 0 ? first : terms->extra_locks[number - 1];
}

const char *terms_label(const struct terms *terms, const char *first, char buffer[TERMS_LABEL_SIZE])
{
        if (terms->extra_lock_count == 0)
                return first;
        (void)snprintf(buffer, TERMS_LABEL_SIZE, "%s", first);
        for (size_t i = 0; i < terms->extra_lock_count; i++)
                text_add(buffer, TERMS_LABEL_SIZE, ", %s", terms->extra_locks[i]);
        return buffer;
}

void terms_json_locks(struct json_object *object, const struct terms *terms, const char *first)
{
        if (terms->extra_lock_count == 0)
                return;

        struct json_object *locks = json_object_new_array();

        for (size_t i = 0; i <= terms->extra_lock_count; i++)
                json_object_array_add(locks, json_object_new_string(terms_lock_of(terms, first, i)));
        json_object_object_add(object, "locks", locks);
}

uint32_t terms_lock_delay_ms(const struct terms *terms, uint64_t ttl_ms, uint64_t stop_ms)
{
        uint64_t usual_ms = MAX(stop_ms, ttl_ms / 100) + 1000;

        if (terms->lock_delay_ms >= 0)
                return (uint32_t)terms->lock_delay_ms;
        return (uint32_t)MIN(usual_ms, (uint64_t)DLOCK_LOCK_DELAY_MAX);
}
