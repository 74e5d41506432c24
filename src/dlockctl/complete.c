/* complete.c - tells a shell how the word that is being typed can go on.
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

#define WORDS_MAX 100

struct completion {
        const struct command *command; /* NULL before its name */
        struct tool tool;
        const struct command_option *option; /* takes the next word as its value */
        int operands;                        /* after the command */
        bool takes_files;                    /* the verb does */
        bool only_operands;                  /* no option follows */
        int program_word;                    /* number of the word PROGRAM in "run NAME PROGRAM"; 0: none yet */
        int at;                              /* number of the word that is typed; dlockctl is number 0 */
        const char *whole_word;              /* the word that is typed, such as "--server=lo" */
        const char *typed;                   /* the end of it that is completed, such as "lo" */
};

/* --- the words before the one that is typed --- */

/* word: "--ttl" or "--ttl=5s". */
static const struct command_option *find_option(const struct completion *line, const char *word)
{
        const char *name = phrase("%.*s", (int)strcspn(word + 2, "="), word + 2);

        return options_find(line->command, name);
}

/* Sets line->option if the next word is the value of this option. An option takes a value if it has a word for that
 * in the help (option->word), such as TIME. */
static void read_option(struct completion *line, const char *word)
{
        const struct command_option *option;

        if (strcmp(word, "--") == 0) {
                line->only_operands = true;
        } else if (text_after(word, "--server=")) {
                line->tool.servers = strchr(word, '=') + 1;
        } else if (word[1] == '-') {
                option = find_option(line, word);
                if (option && option->word && !option->may_lack_value && !strchr(word, '='))
                        line->option = option;
        } else {
                /* Short options may share a dash, as in -qt. Find the first that takes a value. If it is
                 * the last letter, the value is the next word. */
                do
                        option = options_find_letter(line->command, *++word);
                while (word[1] && !(option && option->word));
                if (!word[1] && option && option->word)
                        line->option = option;
        }
}

static void read_word(struct completion *line, const char *word, int at)
{
        if (line->option) {
                if (line->option->complete == complete_servers)
                        line->tool.servers = word;
                line->option = NULL;
        } else if (!line->only_operands && *word == '-' && word[1]) {
                read_option(line, word);
        } else if (!line->command) {
                line->command = command_find(word);
        } else if (line->takes_files || (line->operands == 0 && command_takes_files(line->command, word))) {
                line->takes_files = true;
        } else {
                line->operands++;
                /* Options may follow the name even after "--", as in "run -- NAME --try PROGRAM". */
                if (line->operands == line->command->name_at)
                        line->only_operands = false;
                if (line->operands == line->command->program_at)
                        line->program_word = at;
        }
}

/* --- the word that is typed --- */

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

void complete_jobs(struct completion *line)
{
        if (tool_open(&line->tool) == 0)
                (void)jobs_ask(line->tool.dlock, NULL, false, offer_job, line, &(struct dlock_answer){ 0 });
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
                complete_offer(line, verb->name, verb->summary);
}

void complete_files(_unused_ struct completion *line)
{
        (void)printf("\tfile\n");
}

void complete_program(struct completion *line)
{
        (void)printf("\tcommand %d\n", line->program_word ? line->program_word : line->at);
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

/* NULL: there is nothing to offer. */
static complete_word *choose_completer(struct completion *line)
{
        const struct command *command = line->command;
        const char *equals = strchr(line->typed, '=');

        if (line->program_word)
                return complete_program;
        if (line->option)
                return line->option->complete;
        if (!line->only_operands && *line->typed == '-') {
                if (!equals || line->typed[1] != '-')
                        return offer_options;
                line->option = find_option(line, line->typed);
                line->typed = equals + 1;
                return line->option ? line->option->complete : NULL;
        }
        if (!command)
                return complete_commands;
        if (line->takes_files)
                return complete_files;
        if (line->operands + 1 == command->program_at)
                return complete_program;
        if (line->operands < (int)ARRAY_SIZE(command->complete) && command->complete[line->operands])
                return command->complete[line->operands];
        return command->complete_more;
}

void complete_line(char **words, int count)
{
        struct completion line = { .tool = { .timeout_ms = 1000 }, .at = count, .whole_word = words[count - 1] };

        line.typed = line.whole_word;
        for (int i = 0; i < count - 1; i++)
                read_word(&line, words[i], i + 1);
        complete_word *offer = choose_completer(&line);
        if (offer)
                offer(&line);
        (void)dlock_free(line.tool.dlock);
}
