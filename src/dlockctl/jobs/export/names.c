/* names.c - finds the command in a line of a crontab, and names the job after it.
 *
 * crontab_take_word() returns the next word of a text, and moves the text on. Nobody frees such a word, or a
 * string from phrase(). */
#include "names.h"

#include <ctype.h>
#include <pwd.h>
#include <string.h>

#include "base/alloc.h"
#include "base/text.h"
#include "dlockctl/jobs/cron.h"

#define SUGGESTION_BYTES 40U
#define COMMAND_SEPARATORS "&|;(){}"

/* --- the parts of a line --- */

/* Such a line begins with its schedule. A name could begin like that too, but it has a colon. */
static bool is_unnamed_job(const char *line)
{
        const char *first = crontab_take_word(&line);
        const bool may_be_schedule = isdigit((unsigned char)first[0]) || first[0] == '*' || first[0] == '@';

        return may_be_schedule && !strchr(first, ':');
}

/* A schedule is one word such as "@daily", or five such as "30 2 * * *". */
static const char *skip_schedule(const char *line)
{
        const char *first = crontab_take_word(&line);

        if (first[0] != '@')
                for (int field = 1; field < CALENDAR_FIELDS; field++)
                        (void)crontab_take_word(&line);

        return line;
}

/* Skips the first word only if this host has such a user. */
static const char *skip_user(const char *text)
{
        const char *rest = text;
        const char *first = crontab_take_word(&rest);

        return getpwnam(first) ? rest : text;
}

/* --- the name for a command --- */

enum word_kind {
        WORD_PREPARATION, /* "cd" or "sleep": neither it nor its arguments name the work */
        WORD_NOISE,       /* the work may follow it */
        WORD_WORK,
};

static enum word_kind classify_word(const char *word)
{
        const char *file = basename(word);

        if (TEXT_IS_ONE_OF(file, "[", "cd", "command", "if", "sleep", "test", "."))
                return WORD_PREPARATION;

        /* An option or a number, such as "-n" or "5". */
        if (!isalpha((unsigned char)file[0]))
                return WORD_NOISE;
        /* A variable or a redirection, such as "LANG=C" or ">/dev/null". */
        if (strpbrk(word, "=<>$"))
                return WORD_NOISE;
        /* The file in "flock /run/backup.lock". */
        if (strstr(word, ".lock"))
                return WORD_NOISE;
        /* These only start another program. */
        if (TEXT_IS_ONE_OF(file, "bash", "chronic", "env", "exec", "flock", "ionice", "nice", "nohup", "perl", "php",
                           "python", "python3", "ruby", "sh", "then", "timeout"))
                return WORD_NOISE;

        return WORD_WORK;
}

/* Returns "backup.sh" for "nice ./backup.sh -v", and NULL for "cd /srv". */
static const char *find_work(const char *command)
{
        while (command[0] != '\0') {
                const char *word = crontab_take_word(&command);

                switch (classify_word(word)) {
                case WORD_PREPARATION:
                        return NULL;
                case WORD_NOISE:
                        break;
                case WORD_WORK:
                        return basename(word);
                }
        }

        return NULL;
}

/* Returns "backup" for "cd /srv && nice ./backup.sh". The result has only letters, digits, "_" and "-". */
static const char *suggest_name(const char *shell_line)
{
        char *rest = phrase("%s", shell_line);

        while (rest) {
                const char *command = strsep(&rest, COMMAND_SEPARATORS);
                const char *work = find_work(command);

                if (work) {
                        const size_t length = MIN(strspn(work, CRON_NAME_LETTERS), SUGGESTION_BYTES);

                        return phrase("%.*s", (int)length, work);
                }
        }

        return "job";
}

/* --- the whole file --- */

/* The suggestions so far, with their repetitions. */
struct suggestions {
        const char **names;
        size_t count, capacity;
};

/* Returns a unique name: the second "backup" becomes "backup.2". That is free, because no suggestion has a dot. */
static const char *add_suggestion(struct suggestions *suggestions, const char *name)
{
        unsigned number = 1;

        for (size_t i = 0; i < suggestions->count; i++)
                if (strcmp(suggestions->names[i], name) == 0)
                        number++;

        ARRAY_RESERVE(suggestions->names, suggestions->capacity, suggestions->count + 1);
        suggestions->names[suggestions->count++] = name;

        return number > 1 ? phrase("%s.%u", name, number) : name;
}

void export_print_with_names(const char *crontab_text, bool may_name_users)
{
        struct crontab file = { .rest = crontab_text };
        struct suggestions suggestions = { .count = 0 };

        for (const char *line = crontab_next_line(&file); line; line = crontab_next_line(&file)) {
                if (is_unnamed_job(line)) {
                        const char *after_schedule = skip_schedule(line);
                        const char *command = may_name_users ? skip_user(after_schedule) : after_schedule;
                        const char *name = add_suggestion(&suggestions, suggest_name(command));

                        (void)printf("%s: ", name);
                }
                (void)puts(line);
        }

        free(suggestions.names);
}
