/* rejoin.c - keeps the address and the key hash of another voter in a file, and builds the advice for a damaged node
 * from it. See rejoin.h. */
#include "dlockd/join/rejoin.h"

#include <string.h>

#include "base/os/file.h"
#include "base/path.h"
#include "base/text.h"
#include "config/reader.h"
#include "dlockd/daemon.h"

#define REJOIN_FILE "rejoin"
/* The node waits this long before it rewrites the file. The usual reason for a rewrite is a lost voter, and that loss
 * may also start an election. The election must write to the disk, and this file must not delay it. */
#define SETTLE_MS 3000

void rejoin_load(struct rejoin *rejoin, const char *directory)
{
        text_add(rejoin->directory, sizeof(rejoin->directory), "%s", directory);
        /* The last byte is not read. It stays 0, so the address is terminated even if the file is damaged. */
        (void)file_read(PATH_IN(directory, REJOIN_FILE), &rejoin->voter, sizeof(rejoin->voter) - 1);
}

/* Returns true if the successor of this node could join through the voter at the address "text". A node that joins
 * through a loopback address will listen only on loopback. So a loopback address is suitable only if this node listens
 * only on loopback too. */
static bool may_ask(const struct daemon *daemon, const char *text)
{
        struct address address;

        return text && address_parse(text, 0, &address) &&
               (!address_is_local(&address) || address_is_local(&daemon->config.peers));
}

/* Chooses a linked voter for the file, and writes it to *voter. Returns true if the file should get that content. If
 * this node is the only member, the result is true and *voter stays empty, which deletes the file.
 *
 * Returns false if the file should stay as it is. That is so if no suitable voter is linked now. It is also so if this
 * node is a guest, or if the cluster is too old to accept a code that a node makes for its successor. */
static bool find_voter(const struct daemon *daemon, struct rejoin_voter *voter)
{
        const struct raft *raft = replica_raft(daemon->replica);
        const struct raft_configuration *members = raft_configuration(raft);
        const struct raft_member *self = raft_configuration_find(members, raft_id(raft));

        if (!self || self->guest || members->level < LEVEL_1_4)
                return false;
        for (const struct raft_member *each = members->members; each < members->members + members->count; each++)
                if (each->standing == RAFT_VOTER && raft_is_linked(raft, each->id) &&
                    may_ask(daemon, replica_address(daemon->replica, each->id))) {
                        voter->key = each->key;
                        text_add(voter->address, sizeof(voter->address), "%s",
                                 replica_address(daemon->replica, each->id));
                        return true;
                }
        return members->count == 1;
}

void rejoin_forget(const char *directory)
{
        (void)unlink(PATH_IN(directory, REJOIN_FILE));
}

/* A failed write is ignored. After the next start, the advice then names the voter from the old file, or tells the
 * operator to make an invite. */
static void *write_file(void *context)
{
        const struct rejoin *rejoin = context;

        if (*rejoin->voter.address)
                (void)file_replace(rejoin->directory, REJOIN_FILE, &rejoin->voter, sizeof(rejoin->voter), 0600);
        else
                rejoin_forget(rejoin->directory);
        return NULL;
}

void rejoin_tick(struct daemon *daemon)
{
        struct rejoin *rejoin = &daemon->rejoin;
        struct rejoin_voter voter = { .address = "" };

        /* pthread_tryjoin_np does not wait. It returns 0 if the thread has ended. */
        rejoin->is_writing = rejoin->is_writing && pthread_tryjoin_np(rejoin->writer, NULL) != 0;
        if (rejoin->is_writing || !find_voter(daemon, &voter) || memcmp(&voter, &rejoin->voter, sizeof(voter)) == 0) {
                rejoin->unchanged_at = daemon->now;
                return;
        }
        /* If the file names no voter yet, write it at once. Otherwise wait for SETTLE_MS first. */
        if (*rejoin->voter.address && daemon->now - rejoin->unchanged_at < SETTLE_MS)
                return;
        rejoin->voter = voter;
        rejoin->is_writing = pthread_create(&rejoin->writer, NULL, write_file, rejoin) == 0;
}

void rejoin_done(struct rejoin *rejoin)
{
        if (rejoin->is_writing)
                (void)pthread_join(rejoin->writer, NULL);
}

/* The advice is "dlockctl join" with a successor code if a voter is known and the file node.key is readable. That
 * command needs the file. There may be no such file, because systemd can pass the key as a credential, which only the
 * node itself can read. In all other cases the advice is "dlockctl invite". */
void rejoin_add_advice(const struct daemon *daemon, char error[ERROR_BYTES])
{
        const struct rejoin_voter *voter = &daemon->rejoin.voter;
        char letters[INVITE_CODE_TEXT_BYTES];
        struct address address;
        struct tls_key *key;

        if (address_parse(voter->address, 0, &address) && address_is_plain(&address) &&
            tls_key_load(PATH_IN(daemon->config.directory, "node.key"), &key) >= 0) {
                const struct invite_code code = invite_code_of_successor(&voter->key, tls_key_digest(key));

                text_add(error, ERROR_BYTES, ": replace this node with \"dlockctl join %s %s\" on this host",
                         address.port == INI_PORT_PEERS ? address.host : voter->address,
                         invite_code_format(&code, letters));
                (void)tls_key_free(key);
        } else {
                text_add(error, ERROR_BYTES, ": replace this node with \"dlockctl invite %s\" on another host",
                         daemon->config.name);
        }
        text_add(error, ERROR_BYTES,
                 "; without a majority, run \"dlockctl recover\" on the best node, "
                 "or restore a backup with \"dlockctl restore\"");
}
