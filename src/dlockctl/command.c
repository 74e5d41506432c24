/* command.c - the list of dlockctl's commands. Finds a command or its verb, runs it, or suggests one after a typo. */
#include <ctype.h>
#include <string.h>

#include "base/text.h"
#include "options.h"
#include "suggest.h"

const struct command *const commands[] = {
        &lock_command,
        &unlock_command,
        &check_command,
        &list_command,
        &run_command,
        &show_command,
        &renew_command,
        &hold_command,
        &fence_command,
        &observe_command,
        &watch_command,
        &top_command,
        &history_command,
        &job_command,
        &jobs_command,
        &service_command,
        &drain_command,
        &undrain_command,
        &status_command,
        &members_command,
        &alarm_command,
        &metrics_command,
        &create_command,
        &invite_command,
        &join_command,
        &transfer_command,
        &leave_command,
        &remove_command,
        &allow_command,
        &break_command,
        &evict_command,
        &reset_period_command,
        &backup_command,
        &restore_command,
        &recover_command,
        &bench_command,
        &whoami_command,
        &forget_cluster_command,
        &relay_command,
        &help_command,
        NULL,
};

const struct command *const default_command = &status_command;

/* Words of other tools, such as etcdctl, consul, redis-cli, terraform and systemctl. Each has a space on both sides. */
static const struct {
        const char *meant; /* NULL: suggest nothing */
        const char *typed;
} synonyms[] = {
        { "allow", " acl auth deny grant permit role rule rules " },
        { "backup", " dump export save snapshot " },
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
        { NULL, " stop " },
};

const struct command *command_find(const char *name)
{
        static struct command renamed;

        for (size_t at = 0; commands[at]; at++) {
                if (strcmp(commands[at]->name, name) == 0)
                        return commands[at];
                if (commands[at]->other_name && strcmp(commands[at]->other_name, name) == 0) {
                        renamed = *commands[at];
                        renamed.name = commands[at]->other_name;
                        renamed.other_name = commands[at]->name;
                        return &renamed;
                }
        }
        return NULL;
}

int command_refuse_unknown(const char *name)
{
        char *typed = phrase("%s", name);
        struct suggest_guess guess = { .typed = typed };

        for (char *letter = typed; *letter; letter++)
                *letter = (char)(*letter == '_' ? '-' : tolower((unsigned char)*letter));
        for (size_t at = 0; commands[at]; at++) {
                suggest_compare(&guess, commands[at]->name);
                suggest_compare(&guess, commands[at]->other_name);
        }
        for (size_t i = 0; i < ARRAY_SIZE(synonyms); i++)
                if (strstr(synonyms[i].typed, phrase(" %s ", typed)))
                        guess.word = synonyms[i].meant;
        if (guess.word)
                return tool_fail(EXIT_USAGE, "unknown command %s: did you mean %s?", name, guess.word);
        return tool_fail(EXIT_USAGE, "unknown command %s: dlockctl help --all lists the commands", name);
}

const struct command_verb *command_find_verb(const struct command *command, char **operands)
{
        int count = 0; /* of the operands after the verb */

        while (*operands && operands[count + 1])
                count++;
        for (const struct command_verb *verb = command->verbs; *operands && verb->name; verb++)
                if (strcmp(*operands, verb->name) == 0 && count >= verb->operands_min && count <= verb->operands_max)
                        return verb;
        return NULL;
}

bool command_takes_files(const struct command *command, const char *word)
{
        for (const struct command_verb *verb = command && word ? command->verbs : NULL; verb && verb->name; verb++)
                if (strcmp(word, verb->name) == 0)
                        return verb->takes_files;
        return false;
}

void command_check_verb(const struct tool *tool, const char *name, const struct command_verb *verb)
{
        for (const struct command_verb *other = tool->command->verbs; other->name; other++) {
                const char *const *names = other->options;
                bool is_misplaced = false;
                char *list = "";

                for (size_t i = 0; names[i]; i++) {
                        phrase_join(&list, names[i + 1] ? ", " : " and ", phrase("--%s", names[i]));
                        is_misplaced |= options_is_given(tool, names[i]) && !text_is_one_of(names[i], verb->options);
                }
                if (is_misplaced)
                        tool_die(EXIT_USAGE, "misplaced option: %s %s to %s %s", list, names[1] ? "belong" : "belongs",
                                 name, other->name);
        }
}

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
                             .options = options ?: command->defaults,
                             .servers = servers,
                             .client = caller->client,
                             .timeout_ms = caller->timeout_ms,
                             .json = caller->json,
                             .quiet = caller->quiet };

        return command_execute(&tool, operands);
}
