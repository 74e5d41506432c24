/* complete.c - "dlockctl --complete WORD...": what the last word of a command line can become, for the completions of
 * shells.
 *
 * Each line of the output is a word, a tab and what it is. A line that begins with a tab is for what the shell
 * completes itself: "file", or "command N" for the command line that begins at word N. Options and their values come
 * from the help, so nothing is written twice. */
#include "complete.h"

#include <glob.h>
#include <string.h>

#include "base/cleanup.h"
#include "help.h"
#include "report/jobs.h"
#include "report/rules.h"
#include "tool.h"
#include "user_text.h"

#define WORDS_MAX 100

/* An option as the help shows it, such as "--ttl TIME" or "--wait[=TIME]". */
struct form {
        const char *name, *value;
        size_t name_size, value_size; /* value_size 0: it has no value */
};

struct line {
        const struct command *commands, *command; /* command: NULL before its name */
        struct tool tool;
        struct form option; /* that takes the next word as its value; value_size 0: none */
        int operands;       /* behind the command */
        bool only_operands; /* no option follows */
        int command_at;     /* where the command line of a run begins; 0: not yet */
        int at;             /* number of the word that is typed; dlockctl is number 0 */
        const char *typed;
        int head_size; /* of "--ttl=" before typed */
};

/* --- the help --- */

/* form: name and value are in a text of help, and the next form is looked for behind them. */
static bool next_form(struct form *form)
{
        const char *end = form->value + form->value_size;

        if (strncmp(end, ", -", 3) == 0) {
                form->name = end + 2;
        } else {
                end = strstr(end, "\n  -");
                if (!end)
                        return false;
                form->name = end + 3;
        }
        form->name_size = strcspn(form->name, " ,[\n");
        form->value = form->name + form->name_size;
        form->value_size = 0;
        if (*form->value == '[')
                form->value_size = strcspn(form->value, " ,\n");
        if (*form->value != ' ' || form->value[1] == ' ')
                return true;
        form->value++;
        form->value_size = strcspn(form->value, " \n");
        form->value_size -= form->value[form->value_size - 1] == ',';
        return true;
}

static bool takes_next_word(const struct form *form)
{
        return form->value_size > 0 && *form->value != '[';
}

/* Options of the command, then those of all commands. */
static size_t texts_of(const struct line *line, const char *texts[2])
{
        size_t count = 0;

        if (line->command)
                texts[count++] = line->command->details;
        texts[count++] = help_of_options;
        return count;
}

/* "-t, --timeout TIME": the value is shown once, for both names. */
static void share_value(struct form *form)
{
        struct form next = *form;

        if (form->value_size > 0 || *form->value != ',' || !next_form(&next))
                return;
        form->value = next.value;
        form->value_size = next.value_size;
}

static bool find_form(const struct line *line, const char *name, size_t size, struct form *ret_form)
{
        const char *texts[2];
        size_t count = texts_of(line, texts);

        for (size_t i = 0; i < count; i++) {
                struct form form = { .value = texts[i] };

                while (next_form(&form))
                        if (form.name_size == size && memcmp(form.name, name, size) == 0) {
                                share_value(&form);
                                *ret_form = form;
                                return true;
                        }
        }
        return false;
}

/* --- the words before the one that is typed --- */

/* Letters may share a dash, and a value may follow its letter at once. */
static void read_letters(struct line *line, const char *letters)
{
        struct form form;

        for (; *letters; letters++) {
                const char name[] = { '-', *letters };

                if (!find_form(line, name, sizeof(name), &form) || !takes_next_word(&form))
                        continue;
                if (!letters[1])
                        line->option = form;
                return;
        }
}

static void read_option(struct line *line, const char *word)
{
        struct form form;

        if (strcmp(word, "--") == 0)
                line->only_operands = true;
        else if (word[1] != '-')
                read_letters(line, word + 1);
        else if (strncmp(word, "--server=", 9) == 0)
                line->tool.servers = word + 9;
        else if (find_form(line, word, strlen(word), &form) && takes_next_word(&form))
                line->option = form;
}

static bool runs_a_command(const struct line *line)
{
        return (line->command->kind & (COMMAND_RUN | COMMAND_FENCE)) != 0;
}

static void read_operand(struct line *line, const char *word, int at)
{
        if (!line->command) {
                line->command = options_find_command(line->commands, word);
                return;
        }
        line->operands++;
        if (line->command->kind == COMMAND_JOB && line->operands == 4)
                line->command_at = at;
        if (!runs_a_command(line))
                return;
        if (line->operands == 1)
                line->only_operands = false;
        else if (line->command_at == 0)
                line->command_at = at;
}

static void read_word(struct line *line, const char *word, int at)
{
        if (line->option.value_size > 0) {
                if (strncmp(line->option.value, "ADDRESS", 7) == 0)
                        line->tool.servers = word;
                line->option.value_size = 0;
        } else if (!line->only_operands && *word == '-' && word[1]) {
                read_option(line, word);
        } else {
                read_operand(line, word, at);
        }
}

/* --- the word that is typed --- */

static bool begins(const struct line *line, const char *word)
{
        return strncmp(word, line->typed, strlen(line->typed)) == 0;
}

static void offer(const struct line *line, const char *word, const char *about)
{
        if (begins(line, word))
                (void)printf("%.*s%s\t%s\n", line->head_size, line->typed - line->head_size, word, about);
}

static void offer_locks(struct line *line)
{
        struct dlock_answer answer;
        const char *last = "";
        char who[USER_TEXT_SIZE], host[USER_TEXT_SIZE];

        if (tool_open(&line->tool) != 0 || dlock_list(line->tool.dlock, line->typed, NULL, WORDS_MAX, &answer) < 0 ||
            answer.outcome != DLOCK_YES)
                return;
        for (size_t i = 0; i < answer.count; i++) {
                const struct dlock_row *row = &answer.rows[i];

                if (strcmp(row->lock, last) != 0)
                        offer(line, row->lock,
                              user_text_format(row->user, user_text_host(row->host, row->host_verified, host), who));
                last = row->lock;
        }
}

static void offer_job(const struct job *job, void *line)
{
        const char *result = job->run_count > 0 ? job_result_name(job->runs[0].result) : "no run yet";

        if (!job->removed)
                offer(line, job->name, job->late ? "late" : result);
}

static void offer_jobs(struct line *line)
{
        struct dlock_answer answer;

        if (tool_open(&line->tool) == 0)
                (void)jobs_ask(line->tool.dlock, NULL, false, offer_job, line, &answer);
}

static void offer_nodes(struct line *line)
{
        struct dlock_answer answer;

        if (tool_open(&line->tool) != 0 || dlock_members(line->tool.dlock, &answer) < 0 || answer.outcome != DLOCK_YES)
                return;
        for (size_t i = 0; i < answer.count; i++)
                offer(line, answer.members[i].name, answer.members[i].address);
}

static void offer_rules(struct line *line)
{
        struct dlock_answer answer;
        struct reported_rule rule;
        char who[RULE_WORDS_BYTES];

        if (tool_open(&line->tool) != 0 ||
            dlock_ask(line->tool.dlock, &(struct dlock_request){ .operation = DLOCK_OP_RULES }, &answer) < 0)
                return;
        for (const char *text = answer.data; rules_next(&text, &rule);)
                offer(line, rule.name, rule_who_for_people(rule.who, who, sizeof(who)));
}

/* In a rule, hosts follow an "@". */
static void offer_hosts(struct line *line)
{
        const char *at = strrchr(line->typed, '@');

        if (!at)
                return;
        line->head_size = (int)(at + 1 - line->typed);
        line->typed = at + 1;
        offer_nodes(line);
}

static void offer_servers(struct line *line)
{
        glob_t found;

        offer(line, "local", "the sockets in /run/dlock");
        if (glob("/run/dlock/*.sock", 0, NULL, &found) != 0)
                return;
        for (size_t i = 0; i < found.gl_pathc; i++)
                offer(line, found.gl_pathv[i], "a node on this host");
        globfree(&found);
}

static void offer_signals(struct line *line)
{
        offer(line, "term", "send SIGTERM, and later SIGKILL");
        offer(line, "kill", "send SIGKILL at once");
}

static void offer_verbs(struct line *line)
{
        offer(line, "add", "let a unit run on only one host");
        offer(line, "remove", "undo that on this host");
        offer(line, "move", "move it to another host");
        offer(line, "list", "show all services");
        offer(line, "status", "show one service");
}

/* Without templates, and without ".service". */
static void offer_units(struct line *line)
{
        glob_t found;

        if (glob("/{etc,lib}/systemd/system/*[!@].service", GLOB_BRACE, NULL, &found) != 0)
                return;
        for (size_t i = 0; i < found.gl_pathc; i++) {
                *strrchr(found.gl_pathv[i], '.') = 0;
                offer(line, strrchr(found.gl_pathv[i], '/') + 1, "a service of this host");
        }
        globfree(&found);
}

/* A second name only to somebody who types it. */
static void offer_commands(struct line *line)
{
        for (const struct command *command = line->commands; command->name; command++) {
                offer(line, command->name, command->summary);
                if (command->other_name && !begins(line, command->name))
                        offer(line, command->other_name, command->summary);
        }
}

static void offer_files(struct line *line)
{
        (void)line;
        (void)printf("\tfile\n");
}

static void offer_command_line(struct line *line)
{
        (void)printf("\tcommand %d\n", line->command_at ? line->command_at : line->at);
}

/* By the word that the help has for a value or operand. */
static void offer_for(struct line *line, const char *word, size_t size)
{
        static const struct {
                const char *word;
                void (*offer)(struct line *line);
        } kinds[] = {
                { "NAME", offer_locks },
                { "NAME...", offer_locks },
                { "[NAME]", offer_locks },
                { "[PREFIX]", offer_locks },
                { "[JOB]", offer_jobs },
                { "NODE", offer_nodes },
                { "[NODE]", offer_nodes },
                { "FILE", offer_files },
                { "PATH", offer_files },
                { "COMMAND", offer_command_line },
                { "COMMAND...", offer_command_line },
                { "[COMMAND...]", offer_command_line },
                { "[COMMAND]", offer_commands },
                { "ADDRESS[,ADDRESS...]", offer_servers },
                { "[NAME", offer_rules },
                { "WHO...]", offer_hosts },
                { "ACTION", offer_signals },
                { "[VERB", offer_verbs },
                { "UNIT", offer_units },
        };

        for (size_t i = 0; i < ARRAY_SIZE(kinds); i++)
                if (strlen(kinds[i].word) == size && memcmp(kinds[i].word, word, size) == 0)
                        kinds[i].offer(line);
}

static void offer_job_operand(struct line *line)
{
        if (line->operands == 0) {
                offer(line, "add", "run a command on one host at each due time");
                offer(line, "run", "run it now");
                offer(line, "remove", "delete its timer here, and end its alarm");
                offer(line, "list", "show when and where jobs ran");
        } else if (line->operands == 1) {
                offer_jobs(line);
        } else if (line->operands == 3) {
                offer_command_line(line);
        }
}

static void offer_alarm_operand(struct line *line)
{
        if (line->operands == 0) {
                offer(line, "add", "set up a program, and send a test message");
                offer(line, "test", "send a test message");
                offer(line, "remove", "undo add");
                offer(line, "list", "show the programs of this host");
        } else if (line->operands == 1) {
                offer(line, "mail", "by sendmail");
                offer(line, "webhook", "JSON for Slack and Mattermost");
                offer(line, "ntfy", "plain text");
        }
}

/* The last one may be for any number of operands. */
static void offer_operand(struct line *line)
{
        const char *word = line->command->operands, *next;

        for (int i = 0; i < line->operands; i++) {
                next = strchr(word, ' ');
                if (!next && !strstr(word, "..."))
                        return;
                word = next ? next + 1 : word;
        }
        if (line->command->kind == COMMAND_RESET_PERIOD)
                offer_jobs(line);
        else if (line->command->kind == COMMAND_JOB)
                offer_job_operand(line);
        else if (strcmp(line->command->name, "alarm") == 0)
                offer_alarm_operand(line);
        else
                offer_for(line, word, strcspn(word, " "));
}

/* Prints the description of an option, which can have several lines in the help, as one line. */
static void print_about(const char *text)
{
        for (text += strspn(text, " \n"); *text && *text != '\n'; text++) {
                (void)putchar(*text);
                if (text[1] == '\n' && strncmp(text + 2, "      ", 6) == 0) {
                        text += 1 + strspn(text + 2, " ");
                        (void)putchar(' ');
                }
        }
        (void)putchar('\n');
}

static void offer_options(const struct line *line)
{
        const char *texts[2];
        size_t count = texts_of(line, texts);

        for (size_t i = 0; i < count; i++)
                for (struct form form = { .value = texts[i] }; next_form(&form);)
                        if (form.name[1] == '-' && strncmp(form.name, line->typed, strlen(line->typed)) == 0) {
                                (void)printf("%.*s\t", (int)form.name_size, form.name);
                                print_about(form.value + form.value_size);
                        }
}

static void offer_option(struct line *line)
{
        const char *value = strchr(line->typed, '=');
        struct form form;

        if (!value) {
                offer_options(line);
        } else if (find_form(line, line->typed, (size_t)(value - line->typed), &form)) {
                line->head_size = (int)(value + 1 - line->typed);
                line->typed = value + 1;
                offer_for(line, form.value, form.value_size);
        }
}

void complete_line(const struct command *commands, char **words, int count)
{
        struct line line = {
                .commands = commands, .tool = { .timeout_ms = 1000 }, .at = count, .typed = words[count - 1]
        };

        for (int i = 0; i < count - 1; i++)
                read_word(&line, words[i], i + 1);
        if (line.command_at)
                offer_command_line(&line);
        else if (line.option.value_size > 0)
                offer_for(&line, line.option.value, line.option.value_size);
        else if (!line.only_operands && *line.typed == '-')
                offer_option(&line);
        else if (!line.command)
                offer_commands(&line);
        else
                offer_operand(&line);
        line.tool.dlock = dlock_free(line.tool.dlock);
}
