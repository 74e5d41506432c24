#include <ctype.h>
#include <string.h>

#include "base/cleanup.h"
#include "suggest.h"
#include "tool.h"

const struct listed_command commands[] = {
        { &lock_command, "Locks" },
        { &unlock_command, NULL },
        { &check_command, NULL },
        { &list_command, NULL },
        { &run_command, NULL },
        { &show_command, "More about locks" },
        { &renew_command, NULL },
        { &hold_command, NULL },
        { &fence_command, NULL },
        { &observe_command, NULL },
        { &watch_command, NULL },
        { &top_command, NULL },
        { &history_command, NULL },
        { &job_command, "Jobs" },
        { &jobs_command, NULL },
        { &service_command, "Services" },
        { &drain_command, NULL },
        { &undrain_command, NULL },
        { &status_command, "Administration" },
        { &members_command, NULL },
        { &alarm_command, NULL },
        { &metrics_command, NULL },
        { &create_command, NULL },
        { &invite_command, NULL },
        { &join_command, NULL },
        { &transfer_command, NULL },
        { &remove_command, NULL },
        { &allow_command, NULL },
        { &break_command, NULL },
        { &evict_command, NULL },
        { &reset_period_command, NULL },
        { &backup_command, NULL },
        { &bench_command, NULL },
        { &whoami_command, "This client" },
        { &forget_cluster_command, NULL },
        { &help_command, NULL },
        { 0 },
};

/* Words of other tools, such as etcdctl, consul, redis-cli, terraform and systemctl. Each has a space on both sides. */
static const struct {
        const char *meant; /* NULL: suggest nothing */
        const char *typed;
} words_elsewhere[] = {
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
        { "remove", " force-leave leave member-remove remove-node remove-peer " },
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
        { "dlockd --restore", " restore " },
        { "dlockd --recover", " recover " },
        { "create (for a new cluster) or join (for an existing one)", " start " },
        { NULL, " stop " },
};

const struct command *command_find(const char *name)
{
        static struct command renamed;

        for (const struct listed_command *row = commands; row->command; row++) {
                if (strcmp(row->command->name, name) == 0)
                        return row->command;
                if (row->command->other_name && strcmp(row->command->other_name, name) == 0) {
                        renamed = *row->command;
                        renamed.name = row->command->other_name;
                        renamed.other_name = row->command->name;
                        return &renamed;
                }
        }
        return NULL;
}

int command_refuse_unknown(const char *name)
{
        char typed[32], spaced[34];
        struct suggest_guess guess = { .typed = typed };

        (void)snprintf(typed, sizeof(typed), "%s", name);
        for (char *letter = typed; *letter; letter++)
                *letter = (char)(*letter == '_' ? '-' : tolower((unsigned char)*letter));
        (void)snprintf(spaced, sizeof(spaced), " %s ", typed);
        for (const struct listed_command *row = commands; row->command; row++) {
                suggest_compare(&guess, row->command->name);
                suggest_compare(&guess, row->command->other_name);
        }
        for (size_t i = 0; i < ARRAY_SIZE(words_elsewhere); i++)
                if (strstr(words_elsewhere[i].typed, spaced))
                        guess.word = words_elsewhere[i].meant;
        if (guess.word)
                return tool_fail(EXIT_USAGE, "unknown command %s: did you mean %s?", name, guess.word);
        return tool_fail(EXIT_USAGE, "unknown command %s: dlockctl help --all lists the commands", name);
}

int command_call(const struct command *command, const struct tool *caller, const char *servers, const void *options,
                 char **operands)
{
        struct tool tool = { command,
                             options ? options : command->defaults,
                             servers,
                             caller->client,
                             caller->timeout_ms,
                             .json = caller->json,
                             .quiet = caller->quiet };
        int code = command->run(&tool, operands);

        (void)dlock_free(tool.dlock);
        return code;
}
