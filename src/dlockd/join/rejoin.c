#include "dlockd/join/rejoin.h"

#include <stdio.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/os/file.h"
#include "base/text.h"
#include "config/reader.h"
#include "dlockd/daemon.h"

#define REJOIN_FILE "rejoin"
/* The loss of a voter may start an election, which needs the disk first. */
#define SETTLE_MS 3000

static const char *path_of(const char *directory, const char *name, char path[CONFIG_PATH_BYTES])
{
        *path = 0;
        return text_add(path, CONFIG_PATH_BYTES, "%s/%s", directory, name);
}

void rejoin_load(struct rejoin *rejoin, const char *directory)
{
        _cleanup_fclose_ FILE *file = NULL;
        char path[CONFIG_PATH_BYTES];

        text_add(rejoin->directory, sizeof(rejoin->directory), "%s", directory);
        file = fopen(path_of(directory, REJOIN_FILE, path), "re");
        if (file)
                (void)!fgets(rejoin->command, REJOIN_BYTES, file);
}

/* A node that joins through loopback would listen there, so only a node on loopback may name such a voter. */
static bool make_command(const struct daemon *daemon, const struct raft_member *voter, char command[REJOIN_BYTES])
{
        const char *text = replica_address(daemon->replica, voter->id);
        const struct invite_code code = invite_code_of_successor(&voter->key, tls_key_digest(daemon->key));
        char letters[INVITE_CODE_TEXT_BYTES];
        struct address address;

        if (!text || !address_parse(text, 0, &address) ||
            (address_is_local(&address) && !address_is_local(&daemon->config.peers)))
                return false;
        text_add(command, REJOIN_BYTES, "dlockctl join %s %s\n", address.port == INI_PORT_PEERS ? address.host : text,
                 invite_code_format(&code, letters));
        return true;
}

/* False: no other voter is linked now, so the last command is still the best. */
static bool find_command(const struct daemon *daemon, char command[REJOIN_BYTES])
{
        const struct raft *raft = replica_raft(daemon->replica);
        const struct raft_configuration *members = raft_configuration(raft);
        const struct raft_member *self = raft_configuration_find(members, raft_id(raft));

        if (!self || self->guest || members->level < LEVEL_1_4)
                return false;
        for (const struct raft_member *each = members->members; each < members->members + members->count; each++)
                if (each->standing == RAFT_VOTER && raft_is_linked(raft, each->id) &&
                    make_command(daemon, each, command))
                        return true;
        return members->count == 1;
}

void rejoin_forget(const char *directory)
{
        char path[CONFIG_PATH_BYTES];

        (void)unlink(path_of(directory, REJOIN_FILE, path));
}

/* After a failure, the message names an earlier voter, or advises an invite. */
static void *write_file(void *context)
{
        const struct rejoin *rejoin = context;

        if (*rejoin->command)
                (void)file_replace(rejoin->directory, REJOIN_FILE, rejoin->command, strlen(rejoin->command), 0600);
        else
                rejoin_forget(rejoin->directory);
        return NULL;
}

void rejoin_tick(struct daemon *daemon)
{
        struct rejoin *rejoin = &daemon->rejoin;
        char command[REJOIN_BYTES] = "";

        rejoin->is_writing = rejoin->is_writing && pthread_tryjoin_np(rejoin->writer, NULL) != 0;
        if (rejoin->is_writing || !find_command(daemon, command) || strcmp(command, rejoin->command) == 0) {
                rejoin->unchanged_at = daemon->now;
                return;
        }
        if (*rejoin->command && daemon->now - rejoin->unchanged_at < SETTLE_MS)
                return;
        memcpy(rejoin->command, command, sizeof(command));
        rejoin->is_writing = pthread_create(&rejoin->writer, NULL, write_file, rejoin) == 0;
}

void rejoin_done(struct rejoin *rejoin)
{
        if (rejoin->is_writing)
                (void)pthread_join(rejoin->writer, NULL);
}

/* Only the node can sign with a key that systemd decrypts for it. */
void rejoin_add_advice(const struct daemon *daemon, char error[512])
{
        const char *command = daemon->rejoin.command;
        char path[CONFIG_PATH_BYTES];

        if (*command && access(path_of(daemon->config.directory, "node.key", path), F_OK) == 0)
                text_add(error, 512, ": replace this node with \"%.*s\" on this host", (int)strcspn(command, "\n"),
                         command);
        else
                text_add(error, 512, ": replace this node with \"dlockctl invite %s\" on another host",
                         daemon->config.name);
        text_add(error, 512,
                 "; without a majority, run \"dlockctl recover\" on the best node, "
                 "or restore a backup with \"dlockctl restore\"");
}
