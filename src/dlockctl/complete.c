/* complete.c - tells a shell how the word that is being typed can go on.
 *
 * If a person presses Tab after "dlockctl show ba", the shell calls "dlockctl --complete show ba". complete_line()
 * reads the earlier words to find the position in the command line. The table of that command (command.h) names a
 * "completer" for this position, here complete_locks(), which prints the offers.
 *
 * Each line of the output is a word, a tab and what it is. A line that begins with a tab is for what the shell
 * completes itself: "file", or "command N" for the command line that begins at word N. */
#include <glob.h>
#include <string.h>

#include "base/text.h"
#include "options.h"
#include "report/jobs.h"
#include "report/rules.h"
#include "user_text.h"
#include "report/services.h"
#include "service/group.h"

#define WORDS_MAX 100
#define TIMEOUT_MS 1000

/* What a completer gets. Words are numbered from 1, which is the word after "dlockctl". */
struct completion {
        struct tool tool;              /* to ask the cluster */
        const struct command *command; /* NULL before its name */
        const char *whole_word;        /* the word that is typed, such as "--server=lo" */
        const char *typed;             /* the end of it that is completed, such as "lo" */
        int program_word;              /* the number of the word at which complete_program() lets the program begin */
};

/* --- the earlier words: this follows the rules of options.c, but skips what is wrong --- */

enum operands {
        OWN_OPERANDS,      /* the command's table has a completer for each */
        FILE_OPERANDS,     /* after a verb such as that of "job apply FILE..." */
        PROGRAM_ARGUMENTS, /* after the PROGRAM of "run NAME PROGRAM" */
};

struct position {
        const struct command *command;            /* NULL before its name */
        const char *servers;                      /* the value of --server, or NULL */
        const struct command_option *open_option; /* the next word is its value; or NULL */
        bool only_operands;                       /* after "--" */
        enum operands operands;
        int operand_count;
        int program_word; /* with PROGRAM_ARGUMENTS, the number of the word PROGRAM */
};

/* word is "--ttl" or "--ttl=5s". Returns NULL for an unknown option. */
static const struct command_option *find_long_option(const struct command *command, const char *word)
{
        const char *name = word + strlen("--");

        return options_find(command, phrase("%.*s", (int)strcspn(name, "="), name));
}

/* An option takes a value if the help has a word for that, such as TIME. */
static bool takes_value(const struct command_option *option)
{
        return option && option->word;
}

/* Returns the option in this word whose value is the next word, or NULL. */
static const struct command_option *find_open_option(const struct command *command, const char *word)
{
        if (text_after(word, "--")) {
                const struct command_option *option = find_long_option(command, word);

                if (!takes_value(option) || option->may_lack_value || strchr(word, '='))
                        return NULL;
                return option;
        }

        /* Short options may share a dash. In "-qt", the value of -t is the next word. In "-qt5s", it is the rest. */
        for (const char *letter = word + 1; *letter != '\0'; letter++) {
                const struct command_option *option = options_find_letter(command, *letter);

                if (takes_value(option))
                        return letter[1] == '\0' ? option : NULL;
        }

        return NULL;
}

static void read_option(struct position *position, const char *word)
{
        if (strcmp(word, "--") == 0)
                position->only_operands = true;
        else if (text_after(word, "--server="))
                position->servers = text_after(word, "--server=");
        else
                position->open_option = find_open_option(position->command, word);
}

static void read_operand(struct position *position, const char *word, int word_number)
{
        const struct command *command = position->command;

        if (position->operand_count == 0 && command_takes_files(command, word)) {
                position->operands = FILE_OPERANDS;
                return;
        }

        position->operand_count++;
        /* Options may follow the name even after "--", as in "run -- NAME --try PROGRAM". */
        if (position->operand_count == command->name_at)
                position->only_operands = false;
        if (position->operand_count == command->program_at) {
                position->operands = PROGRAM_ARGUMENTS;
                position->program_word = word_number;
        }
}

static struct position find_position(char **words, int count)
{
        struct position position = { .operands = OWN_OPERANDS };

        for (int i = 0; i < count; i++) {
                const char *word = words[i];
                const bool is_option = !position.only_operands && word[0] == '-' && word[1] != '\0';

                if (position.open_option) {
                        if (position.open_option->complete == complete_servers)
                                position.servers = word;
                        position.open_option = NULL;
                } else if (is_option) {
                        read_option(&position, word);
                } else if (!position.command) {
                        position.command = command_find(word);
                } else if (position.operands == OWN_OPERANDS) {
                        read_operand(&position, word, i + 1);
                }
        }

        return position;
}

/* --- the completers --- */

void complete_offer(const struct completion *line, const char *word, const char *about)
{
        if (text_after(word, line->typed))
                (void)printf("%.*s%s\t%s\n", (int)(line->typed - line->whole_word), line->whole_word, word, about);
}

void complete_locks(struct completion *line)
{
        struct dlock_answer answer;
        const char *last = "";

        if (tool_open(&line->tool) != 0 || dlock_list(line->tool.dlock, line->typed, NULL, WORDS_MAX, &answer) < 0 ||
            answer.outcome != DLOCK_YES)
                return;
        for (size_t i = 0; i < answer.count; i++) {
                const struct dlock_row *row = &answer.rows[i];

                /* A shared lock has a row for each holder. */
                if (strcmp(row->lock, last) != 0)
                        complete_offer(line, row->lock, user_text_holder(row));
                last = row->lock;
        }
}

static void offer_job(const struct job *job, void *line)
{
        const char *result = job->run_count > 0 ? job_result_name(job->runs[0].result) : "no run yet";

        if (!job->is_hidden)
                complete_offer(line, job->name, job->late ? "late" : result);
}

void complete_each_job(struct completion *line, void (*each)(const struct job *job, void *data), void *data)
{
        if (tool_open(&line->tool) == 0)
                (void)jobs_ask(line->tool.dlock, NULL, /* consistent= */ false, each, data,
                               &(struct dlock_answer){ 0 });
}

void complete_jobs(struct completion *line)
{
        complete_each_job(line, offer_job, line);
}

void complete_nodes(struct completion *line)
{
        struct dlock_answer answer;

        if (tool_open(&line->tool) != 0 || dlock_members(line->tool.dlock, &answer) < 0 || answer.outcome != DLOCK_YES)
                return;
        for (size_t i = 0; i < answer.count; i++)
                complete_offer(line, answer.members[i].name, answer.members[i].address);
}

void complete_rules(struct completion *line)
{
        struct dlock_answer answer;
        struct reported_rule rule;
        char who[RULE_WORDS_BYTES];

        if (tool_open(&line->tool) != 0 ||
            dlock_ask(line->tool.dlock, &(struct dlock_request){ .operation = DLOCK_OP_RULES }, &answer) < 0)
                return;
        for (const char *text = answer.data; rules_next(&text, &rule);)
                complete_offer(line, rule.name, rule_who_for_people(rule.who, who, sizeof(who)));
}

/* In a rule, hosts follow an "@". */
void complete_hosts(struct completion *line)
{
        const char *at = strrchr(line->typed, '@');

        if (!at)
                return;
        line->typed = at + 1;
        complete_nodes(line);
}

void complete_servers(struct completion *line)
{
        _cleanup_(globfree) glob_t found = { 0 };

        complete_offer(line, "local", "the sockets in /run/dlock");
        (void)glob("/run/dlock/*.sock", 0, NULL, &found);
        for (size_t i = 0; i < found.gl_pathc; i++)
                complete_offer(line, found.gl_pathv[i], "a node on this host");
}

/* Without templates, and without ".service". */
void complete_units(struct completion *line)
{
        _cleanup_(globfree) glob_t found = { 0 };

        (void)glob("/{etc,lib}/systemd/system/*[!@].service", GLOB_BRACE, NULL, &found);
        for (size_t i = 0; i < found.gl_pathc; i++) {
                *strrchr(found.gl_pathv[i], '.') = 0;
                complete_offer(line, strrchr(found.gl_pathv[i], '/') + 1, "a service of this host");
        }
}

void complete_services(struct completion *line)
{
        _cleanup_(globfree) glob_t found = { 0 };
        char service[HOLD_UNIT_BYTES];

        (void)glob(SERVICES_UNITS "/" HOLD_UNIT_PREFIX "*.service.d/" GROUP_DROP_IN, 0, NULL, &found);
        for (size_t i = 0; i < found.gl_pathc; i++) {
                char *unit = found.gl_pathv[i] + strlen(SERVICES_UNITS "/");

                unit[strlen(unit) - strlen(".d/" GROUP_DROP_IN)] = '\0';
                if (hold_unit_parse(unit, service))
                        complete_offer(line, service, "a service of this host");
        }
}

/* The second name of a command is offered only if the first one does not match. */
void complete_commands(struct completion *line)
{
        for (size_t at = 0; commands[at]; at++) {
                complete_offer(line, commands[at]->name, commands[at]->summary);
                if (commands[at]->other_name && !text_after(commands[at]->name, line->typed))
                        complete_offer(line, commands[at]->other_name, commands[at]->summary);
        }
}

void complete_verbs(struct completion *line)
{
        for (const struct command_verb *verb = line->command->verbs; verb->name; verb++)
                if (verb->summary)
                        complete_offer(line, verb->name, verb->summary);
}

void complete_files(_unused_ struct completion *line)
{
        (void)printf("\tfile\n");
}

void complete_program(struct completion *line)
{
        (void)printf("\tcommand %d\n", line->program_word);
}

static void offer_options(struct completion *line)
{
        const struct command_option *option;

        for (size_t i = 0; (option = options_at(line->command, i)); i++) {
                char *about = phrase("%s", option->help);

                for (char *end = about; (end = strchr(end, '\n'));)
                        *end = ' ';
                complete_offer(line, phrase("--%s", option->value.name), about);
        }
}

/* --- choosing the completer --- */

/* Returns NULL if there is nothing to offer. */
static complete_word *choose_for_operand(const struct position *position)
{
        const struct command *command = position->command;
        const int index = position->operand_count;

        if (!command)
                return complete_commands;
        if (position->operands == FILE_OPERANDS)
                return complete_files;
        if (index + 1 == command->program_at)
                return complete_program;
        if (index < (int)ARRAY_SIZE(command->complete) && command->complete[index])
                return command->complete[index];
        return command->complete_more;
}

/* Completes the name of an option, or the value in "--server=lo". */
static void complete_option(struct completion *line)
{
        const char *equals = strchr(line->whole_word, '=');

        if (!equals || !text_after(line->whole_word, "--")) {
                offer_options(line);
                return;
        }

        const struct command_option *option = find_long_option(line->command, line->whole_word);
        line->typed = equals + 1;
        if (option && option->complete)
                option->complete(line);
}

static complete_word *choose_completer(const struct position *position, const char *word)
{
        if (position->operands == PROGRAM_ARGUMENTS)
                return complete_program;
        if (position->open_option)
                return position->open_option->complete;
        if (!position->only_operands && word[0] == '-')
                return complete_option;
        return choose_for_operand(position);
}

void complete_line(char **words, int count)
{
        const char *word = words[count - 1];
        const struct position position = find_position(words, count - 1);
        complete_word *completer = choose_completer(&position, word);
        struct completion line = {
                .tool = { .servers = position.servers, .timeout_ms = TIMEOUT_MS },
                .command = position.command,
                .whole_word = word,
                .typed = word,
                .program_word = position.operands == PROGRAM_ARGUMENTS ? position.program_word : count,
        };

        if (completer)
                completer(&line);
        (void)dlock_free(line.tool.dlock);
}
