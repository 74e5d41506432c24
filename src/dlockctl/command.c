/* command.c - the list of dlockctl's commands. Finds a command or its verb, runs it, or suggests one after a typo. */
#include <ctype.h>
#include <string.h>

#include "base/text.h"
#include "options.h"
#include "suggest.h"

const struct command *const commands[] = {
        &lock_command,    &unlock_command,  &check_command,
        &list_command,    &run_command,     &show_command,
        &renew_command,   &hold_command,    &fence_command,
        &observe_command, &watch_command,   &top_command,
        &history_command, &job_command,     &jobs_command,
        &service_command, &drain_command,   &undrain_command,
        &status_command,  &members_command, &alarm_command,
        &metrics_command, &create_command,  &invite_command,
        &join_command,    &export_command,  &transfer_command,
        &leave_command,   &remove_command,  &allow_command,
        &break_command,   &evict_command,   &reset_period_command,
        &backup_command,  &restore_command, &recover_command,
        &bench_command,   &whoami_command,  &forget_cluster_command,
        &relay_command,   &help_command,    NULL,
};

const struct command *const default_command = &status_command;

/* What people type because they know other tools, such as etcdctl, consul, redis-cli, terraform and systemctl. */
static const struct synonym {
        const char *meant; /* completes "did you mean ...?"; with NULL, nothing is suggested */
        const char *typed; /* each word has a space on both sides */
} synonyms[] = {
        { "allow", " acl auth deny grant permit role rule rules " },
        { "backup", " dump save snapshot " },
        { "break", " force force-release force-unlock forceunlock kill revoke steal " },
        { "create", " bootstrap init setup " },
        { "drain", " cordon maintenance standby " },
        { "history", " audit events log logs " },
        { "invite", " add add-member add-node member-add " },
        { "list", " keys list-locks locks ls ps " },
        { "lock", " acquire take try-lock trylock " },
        { "members", " hosts list-members list-nodes list-peers member-list node nodes peers servers " },
        { "metrics", " stats " },
        { "observe", " elect " },
        { "remove", " force-leave member-remove remove-node remove-peer " },
        { "remove (for a node) or unlock (for a lock)", " del delete rm " },
        { "renew", " extend keep-alive keepalive lease refresh " },
        { "run", " exec " },
        { "show", " describe get holder inspect owner queue waiters who " },
        { "status", " cluster endpoint health info leader ping state " },
        { "transfer", " failover move-leader step-down stepdown transfer-leader " },
        { "undrain", " uncordon unstandby " },
        { "unlock", " free " },
        { "watch", " monitor tail " },
        { "--version", " version " },
        { "create (for a new cluster) or join (for an existing one)", " start " },
        /* This is one typo away from "top", which is surely not meant. */
        { NULL, " stop " },
};

/* --- finding a command --- */

/* Messages should use the name that was typed. So this returns a copy in which the two names have changed places.
 * The next call overwrites it. */
static const struct command *swap_names(const struct command *command)
{
        static struct command copy;

        copy = *command;
        copy.name = command->other_name;
        copy.other_name = command->name;

        return &copy;
}

const struct command *command_find(const char *name)
{
        for (size_t i = 0; commands[i]; i++) {
                const struct command *command = commands[i];

                if (strcmp(command->name, name) == 0)
                        return command;
                if (command->other_name && strcmp(command->other_name, name) == 0)
                        return swap_names(command);
        }

        return NULL;
}

/* Returns "force-unlock" for "Force_Unlock". Nobody frees a string from phrase(). */
static const char *normalize_name(const char *name)
{
        char *normal = phrase("%s", name);

        for (char *letter = normal; *letter != '\0'; letter++) {
                if (*letter == '_')
                        *letter = '-';
                else
                        *letter = (char)tolower((unsigned char)*letter);
        }

        return normal;
}

/* A synonym wins over a name that is a few typos away. Returns NULL if there is nothing to suggest. */
static const char *guess_meant_command(const char *typed)
{
        const char *spaced = phrase(" %s ", typed);
        struct suggest_guess nearest = { .typed = typed };

        for (size_t i = 0; i < ARRAY_SIZE(synonyms); i++)
                if (strstr(synonyms[i].typed, spaced))
                        return synonyms[i].meant;

        for (size_t i = 0; commands[i]; i++) {
                suggest_compare(&nearest, commands[i]->name);
                suggest_compare(&nearest, commands[i]->other_name);
        }

        return nearest.word;
}

int command_refuse_unknown(const char *name)
{
        const char *meant = guess_meant_command(normalize_name(name));

        if (meant)
                return tool_fail(EXIT_USAGE, "unknown command %s: did you mean %s?", name, meant);
        return tool_fail(EXIT_USAGE, "unknown command %s: dlockctl help --all lists the commands", name);
}

/* --- verbs, such as the "add" of "job add" --- */

static int count_words(char **words)
{
        int count = 0;

        while (words[count])
                count++;

        return count;
}

const struct command_verb *command_find_verb(const struct command *command, char **operands)
{
        if (!operands[0])
                return NULL;

        const int count = count_words(&operands[1]);

        for (const struct command_verb *verb = command->verbs; verb->name; verb++) {
                const bool fits_count = count >= verb->operands_min && count <= verb->operands_max;

                if (strcmp(operands[0], verb->name) == 0 && fits_count)
                        return verb;
        }

        return NULL;
}

bool command_takes_files(const struct command *command, const char *word)
{
        if (!command || !command->verbs || !word)
                return false;

        for (const struct command_verb *verb = command->verbs; verb->name; verb++)
                if (strcmp(word, verb->name) == 0)
                        return verb->takes_files;

        return false;
}

/* Returns true if the user has given an option that the other verb lists, and the chosen one does not. */
static bool has_option_of_other(const struct tool *tool, const struct command_verb *chosen,
                                const struct command_verb *other)
{
        for (size_t i = 0; other->options[i]; i++)
                if (options_is_given(tool, other->options[i]) && !text_is_one_of(other->options[i], chosen->options))
                        return true;

        return false;
}

/* Returns "--print belongs", or "--user, --print and --remove belong". The verb must list an option. */
static const char *describe_options(const struct command_verb *verb)
{
        const bool has_several = verb->options[1] != NULL;
        char *list = "";

        for (size_t i = 0; verb->options[i]; i++) {
                const bool is_last = verb->options[i + 1] == NULL;

                phrase_join(&list, is_last ? " and " : ", ", phrase("--%s", verb->options[i]));
        }

        return phrase("%s %s", list, has_several ? "belong" : "belongs");
}

void command_check_verb(const struct tool *tool, const char *name, const struct command_verb *verb)
{
        for (const struct command_verb *other = tool->command->verbs; other->name; other++)
                if (has_option_of_other(tool, verb, other))
                        tool_die(EXIT_USAGE, "misplaced option: %s to %s %s", describe_options(other), name,
                                 other->name);
}

/* --- running a command --- */

int command_execute(struct tool *tool, char **operands)
{
        int code = tool->command->opens ? tool_open(tool) : EXIT_YES;

        if (code == EXIT_YES)
                code = tool->command->run(tool, operands);
        tool->dlock = dlock_free(tool->dlock);
        return code;
}

int command_call(const struct command *command, const struct tool *caller, const char *servers, const void *options,
                 char **operands)
{
        struct tool tool = { .command = command,
                             .options = options ? options : command->defaults,
                             .servers = servers,
                             .client = caller->client,
                             .timeout_ms = caller->timeout_ms,
                             .json = caller->json,
                             .quiet = caller->quiet };

        return command_execute(&tool, operands);
}
