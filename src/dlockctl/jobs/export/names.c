/* names.c - makes the candidates of each job, and chooses among them.
 *
 * quotes_take_word() returns the next word of a text, and moves the text on. Nobody frees such a word, or a
 * string from phrase(). */
#include "names.h"

#include <ctype.h>
#include <string.h>
#include <unictype.h>
#include <unistr.h>

#include "base/alloc.h"
#include "base/hash.h"
#include "base/text.h"
#include "dlockctl/jobs/cron.h"
#include "dlockctl/syntax/quotes.h"

#define SUGGESTION_BYTES 40U
#define COMMAND_SEPARATORS "&|;(){}"
#define SHORT_HASH_MASK 0xfffffU

/* --- the work of a command --- */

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

struct work {
        const char *program;   /* without its directory and suffix; NULL if there is none */
        const char *arguments; /* the text behind it */
};

/* Finds "backup" and "-v" in "nice ./backup.sh -v", and nothing in "cd /srv". */
static struct work find_work_in_command(const char *command)
{
        while (command[0] != '\0') {
                const char *word = quotes_take_word(&command);
                const enum word_kind kind = classify_word(word);

                if (kind == WORD_PREPARATION)
                        break;
                if (kind == WORD_WORK) {
                        const char *file = basename(word);
                        const size_t length = MIN(strspn(file, CRON_NAME_LETTERS), SUGGESTION_BYTES);

                        return (struct work){ .program = phrase("%.*s", (int)length, file), .arguments = command };
                }
        }

        return (struct work){ .program = NULL };
}

/* The line may have several commands, as in "cd /srv && nice ./backup.sh". */
static struct work find_work(const char *shell_line)
{
        for (char *rest = phrase("%s", shell_line); rest;) {
                const struct work work = find_work_in_command(strsep(&rest, COMMAND_SEPARATORS));

                if (work.program)
                        return work;
        }

        return (struct work){ .program = "job", .arguments = "" };
}

/* --- the candidates of a job --- */

/* Returns "dump-the-db" for "dump the db!". The result needs no quotes in a shell, and can be empty. */
static const char *join_words(const char *text)
{
        const uint8_t *at = (const uint8_t *)text;
        const char *separator = "";
        char *name = "";
        ucs4_t letter;

        for (const uint8_t *next; strlen(name) < SUGGESTION_BYTES && (next = u8_next(&letter, at)); at = next) {
                if (uc_is_alnum(letter) || letter == '_') {
                        phrase_add(&name, "%s%.*s", separator, (int)(next - at), (const char *)at);
                        separator = "";
                } else if (name[0] != '\0') {
                        separator = "-";
                }
        }

        return name;
}

/* Returns "artisan-queue-prune" for "artisan queue:prune --hours 5". */
static const char *name_with_subcommands(struct work work)
{
        char *words = phrase("%s", work.program);

        while (strlen(words) < SUGGESTION_BYTES) {
                const char *word = quotes_take_word(&work.arguments);
                const bool is_plain = word[strspn(word, CRON_NAME_LETTERS ":.")] == '\0';

                if (!isalnum((unsigned char)word[0]) || !is_plain)
                        break;
                phrase_add(&words, " %s", word);
        }

        return join_words(words);
}

/* The hash stays the same when somebody aligns the columns of the crontab. */
static uint32_t hash_words(const char *line)
{
        uint32_t hash = 0;

        while (line[0] != '\0')
                hash = hash_text(hash, quotes_take_word(&line));

        return hash;
}

/* The best comes first. */
enum candidate_kind { BY_PROGRAM, BY_WORDS, BY_LINE, BY_VARIABLES, CANDIDATE_KINDS };

struct candidate {
        const char *name;
        const struct job_to_name *job;
        bool is_shared;  /* another job has this candidate too */
        unsigned number; /* among the equal candidates, from 1 */
};

static void make_candidates(const struct job_to_name *job, const char *prefix, struct candidate ret[CANDIDATE_KINDS])
{
        const struct work work = find_work(job->command);
        const char *title = join_words(job->title ?: "");
        const bool has_title = title[0] != '\0';
        const char *words = has_title ? title : name_with_subcommands(work);
        const uint32_t line_hash = hash_words(job->line);
        const char *names[CANDIDATE_KINDS] = {
                [BY_PROGRAM] = has_title ? title : work.program,
                [BY_WORDS] = words,
                [BY_LINE] = phrase("%s.%05x", words, line_hash & SHORT_HASH_MASK),
                [BY_VARIABLES] = phrase("%s.%08x", words, hash_number(line_hash, job->variables_hash)),
        };

        /* A job that has a name takes part with only that name, so that no other job gets it. */
        for (size_t kind = 0; kind < CANDIDATE_KINDS; kind++)
                ret[kind] = (struct candidate){ .name = job->name ?: phrase("%s%s", prefix, names[kind]), .job = job };
}

/* --- the choice --- */

/* Sorts pointers to candidates by name, and then in the order of the file. */
static int compare_candidates(const void *one, const void *other)
{
        const struct candidate *a = *(struct candidate *const *)one, *b = *(struct candidate *const *)other;

        return strcmp(a->name, b->name) ?: (a > b) - (a < b);
}

/* Sets is_shared and number. */
static void find_equal_candidates(struct candidate *candidates, size_t count)
{
        _cleanup_free_ struct candidate **sorted = alloc_zeroed(count, sizeof(struct candidate *));

        for (size_t i = 0; i < count; i++)
                sorted[i] = &candidates[i];
        qsort(sorted, count, sizeof(struct candidate *), compare_candidates);

        for (size_t first = 0, end = 0; first < count; first = end) {
                end = first + 1;
                while (end < count && strcmp(sorted[end]->name, sorted[first]->name) == 0)
                        end++;

                for (size_t i = first; i < end; i++) {
                        sorted[i]->is_shared = sorted[first]->job != sorted[end - 1]->job;
                        sorted[i]->number = (unsigned)(i - first + 1);
                }
        }
}

static const char *choose_name(const struct candidate candidates[CANDIDATE_KINDS])
{
        for (size_t kind = 0; kind < CANDIDATE_KINDS; kind++)
                if (!candidates[kind].is_shared)
                        return candidates[kind].name;

        return phrase("%s.%u", candidates[BY_VARIABLES].name, candidates[BY_VARIABLES].number);
}

void names_suggest(struct job_to_name *jobs, size_t count, const char *prefix)
{
        if (count == 0)
                return;

        _cleanup_free_ struct candidate *candidates = alloc_zeroed(count * CANDIDATE_KINDS, sizeof(*candidates));

        for (size_t i = 0; i < count; i++)
                make_candidates(&jobs[i], prefix, &candidates[i * CANDIDATE_KINDS]);
        find_equal_candidates(candidates, count * CANDIDATE_KINDS);

        for (size_t i = 0; i < count; i++)
                if (!jobs[i].name)
                        jobs[i].name = choose_name(&candidates[i * CANDIDATE_KINDS]);
}
