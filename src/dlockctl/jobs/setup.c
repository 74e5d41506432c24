/* setup.c - keeps the sorted list of a job's variables, and writes and reads its options. */
#include "setup.h"

#include <inttypes.h>
#include <string.h>

#include "base/hash.h"
#include "base/text.h"
#include "dlockctl/lease/times.h"
#include "dlockctl/options.h"
#include "exec_words.h"

uint32_t job_hash_command(const struct job_setup *setup)
{
        uint32_t hash = hash_text(hash_text(0, setup->user), setup->line);

        if (setup->options.with)
                hash = hash_text(hash, setup->options.with);
        return hash ?: 1;
}

const char *job_format_shell_line(const struct job_setup *setup)
{
        const char *shell = crontab_get(&setup->variables, "SHELL") ?: CRONTAB_SHELL;
        const char *words = setup->exec_words;
        const char *program = exec_words_take(&words);
        const char *rest = text_after(words, "\"-c\" ");

        if (strcmp(program, shell) == 0 && rest) {
                const char *line = exec_words_take(&rest);
                const bool was_last_word = rest[0] == '\0';

                if (was_last_word)
                        return line;
        }

        return exec_words_to_shell(setup->exec_words);
}

bool job_is_table_name(const char *name)
{
        return name[0] != '\0' && job_table_measure(phrase("%s" JOB_TABLE_MARK, name)) == strlen(name);
}

/* --- variables --- */

const char *crontab_get(const struct crontab_variables *variables, const char *name)
{
        size_t size = strcspn(name, "=");

        for (size_t i = 0; i < variables->count; i++)
                if (strncmp(variables->all[i], name, size) == 0 && variables->all[i][size] == '=')
                        return variables->all[i] + size + 1;
        return NULL;
}

void crontab_unset(struct crontab_variables *variables, const char *name)
{
        const char *prefix = phrase("%s=", name);
        size_t kept = 0;

        for (size_t i = 0; i < variables->count; i++)
                if (!text_after(variables->all[i], prefix))
                        variables->all[kept++] = variables->all[i];
        variables->count = kept;
}

bool crontab_set(struct crontab_variables *variables, const char *name, const char *value)
{
        const char *assignment = phrase("%s=%s", name, value);

        crontab_unset(variables, name);
        if (variables->count == CRONTAB_VARIABLES_MAX)
                return false;

        /* Those that sort after the new one move up by one place. */
        size_t at = variables->count;
        while (at > 0 && strcmp(variables->all[at - 1], assignment) > 0) {
                variables->all[at] = variables->all[at - 1];
                at--;
        }
        variables->all[at] = assignment;
        variables->count++;

        return true;
}

/* --- options: a new one needs a place in each of the next two functions --- */

const char *job_format_options(const struct job_options *options, const char *quote(const char *word))
{
        char *text = "";

        if (options->servers && options->servers[0] != '\0')
                phrase_add(&text, " --server %s", quote(options->servers));
        if (options->ttl_ms != 0)
                phrase_add(&text, " --ttl %s", times_write_ttl(options->ttl_ms));
        if (options->late_after_ms != 0)
                phrase_add(&text, " --late-after %" PRIu64 "s", options->late_after_ms / 1000);
        if (options->until_success)
                phrase_add(&text, " --until-success");
        if (options->standby)
                phrase_add(&text, " --standby");
        if (options->with)
                phrase_add(&text, " --with %s", quote(options->with));
        if (options->exact_name)
                phrase_add(&text, " --exact-name");
        if (options->ignore_leftovers)
                phrase_add(&text, " --ignore-leftovers");

        return text;
}

static bool is_option_of_job(const char *name)
{
        return TEXT_IS_ONE_OF(name, "server", "ttl", "late-after", "until-success", "standby", "exact-name",
                              "ignore-leftovers", "with");
}

const char *job_read_options(const char **text, char *take_word(const char **text), struct job_options *options)
{
        while (text_after(*text, "--")) {
                char *word = take_word(text);

                if (strcmp(word, "--") == 0)
                        break;

                /* This splits "--NAME=VALUE". Without "=", value becomes NULL. */
                char *value = word + strlen("--");
                const char *name = strsep(&value, "=");

                if (!is_option_of_job(name))
                        return phrase("unknown option --%.40s: expected one such as --standby or --late-after=3h",
                                      name);

                /* The table of "dlockctl job" knows the type of each option, and its member in *options. */
                const struct command_option *option = options_find(&job_command, name);
                const bool is_flag = option->word == NULL;

                if (!value)
                        value = is_flag ? "yes" : take_word(text);

                /* --server belongs to all commands, so its row describes a member of another struct. */
                if (strcmp(name, "server") == 0)
                        options->servers = value;
                else if (!value_parse(&option->value, value, options))
                        return phrase("invalid --%s %.40s: expected %s", name, value,
                                      option->value.expected ?: "no value");
        }

        return NULL;
}
