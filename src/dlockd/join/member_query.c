/* member_query.c - "dlockd --known", which finds the "standing" of an existing node of this host in a cluster.
 *
 * It reads the node's files, and asks the cluster about the node's key. From both, it judges whether the node is still
 * a member, was removed or replaced, has moved to another address, or is a copy of another host's node. The standing is
 * one word that says which case applies, such as "member" or "removed". */
#include "dlockd/join/member_query.h"

#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/path.h"
#include "config/reader.h"
#include "dlockd/join/joined.h"
#include "dlockd/join/neighbour.h"
#include "dlockd/join/with_code.h"
#include "store/backup.h"

#define fail(...) (warnx(__VA_ARGS__), EXIT_FAILURE)

/* What is known about the node that is examined. "This code" is the invite code on standard input. */
struct node {
        struct config config;
        struct tls_key *key; /* NULL: it has no readable key file */
        /* Read from the database. identity.node is 0 if the node is running, if its database is missing or unreadable,
         * or if the database belongs to no cluster. */
        struct store_identity identity;
        bool runs, has_database;
        bool has_joined, has_used_code; /* whether it joined with any code, and whether with this code */
        struct invite_code code;
        struct digest secret; /* the SHA-256 of the code's secret */
        struct with_code question;
        struct with_code_answer answer; /* answer.reply.join is the cluster's verdict on the key */
};

/* --- its files --- */

static bool has_file(const char *directory, const char *name)
{
        return access(PATH_IN(directory, name), F_OK) == 0;
}

/* Reads the node's settings. Invalid settings are an error only if the node has a database, because they do not matter
 * for a node that has never run. */
static int read_settings(const struct join *options, unsigned number, struct config *config)
{
        char error[ERROR_BYTES];

        if (neighbour_settings(options, number, config, error) >= 0)
                return EXIT_SUCCESS;
        return has_file(config->directory, "dlock.db") ? fail("%s", error) : EXIT_SUCCESS;
}

/* Reads the node's key and database. The process first switches from root to the user who owns the directory, because
 * SQLite creates files there, and those must not belong to root. If that owner is root, the process switches to the
 * user "dlock" at the end, so that it does not use the network as root. */
static int drop_root_and_read_files(struct node *node)
{
        const struct passwd *user = getpwnam("dlock");
        struct neighbour found;
        struct stat status;
        unsigned number;

        if (stat(node->config.directory, &status) < 0)
                return EXIT_SUCCESS;
        if (join_become_owner(node->config.directory, &status) != EXIT_SUCCESS)
                return EXIT_FAILURE;
        (void)tls_key_load(PATH_IN(node->config.directory, "node.key"), &node->key); /* a failure leaves it NULL */
        const enum neighbour_kind kind = neighbour_look(&node->config, &found);
        if (kind == NEIGHBOUR_MEMBER)
                node->identity = found.identity;
        node->runs = kind == NEIGHBOUR_RUNS;
        node->has_database = has_file(node->config.directory, "dlock.db");
        node->has_joined = has_file(node->config.directory, "joined");
        node->has_used_code = joined_read(node->config.directory, &node->secret, &number);
        return user ? join_become_user(user->pw_uid, user->pw_gid) : EXIT_SUCCESS;
}

/* --- what the cluster says --- */

/* Asks the cluster about the node's key, and stores the reply in node->answer. An invite code has two parts: code.key
 * identifies the member that is asked, and code.secret admits a node. The question leaves out the secret, so the code
 * is not used up. */
static int query_cluster(const struct join *options, struct node *node)
{
        node->question = (struct with_code){
                .key = node->key,
                .only_asks = true,
                .incarnation = node->identity.node != 0 ? &node->identity.incarnation : NULL,
                .join = options,
        };
        memcpy(node->question.code.key, node->code.key, sizeof(node->code.key));
        if (!address_parse(options->address, INI_PORT_PEERS, &node->question.address))
                return fail("invalid address %s", options->address);
        return with_code_join(&node->question, &node->answer) == WITH_CODE_DONE ? EXIT_SUCCESS : EXIT_FAILURE;
}

/* Returns true if the code was made to replace this node. There are two kinds of such codes: an invite that has the
 * node's name and a use left, and the code that the node made for its own successor (rejoin.h).
 *
 * The second kind is ignored while the node is running and connected to the cluster. Such a node needs no successor,
 * and the cluster may need its vote. reply.address is empty unless the node is connected. */
static bool is_named_by_code(const struct node *node)
{
        const struct with_code_answer *answer = &node->answer;
        _cleanup_free_ struct raft_configuration *configuration =
                raft_configuration_get(answer->reply.configuration_index, answer->members.data, answer->members.size);
        const struct raft_invite *invite =
                configuration ? raft_configuration_find_invite(configuration, &node->secret) : NULL;
        const bool is_connected = node->runs && answer->reply.address[0];

        if (invite_code_replaces(node->code.secret, tls_key_digest(node->key)))
                return !is_connected;
        return invite && invite->uses > 0 && strcmp(invite->name, answer->reply.name) == 0;
}

/* Returns true if a node at this address proves that it has the same key as this node. That other node is then the
 * original, and this host is a clone of its host. Usually nobody answers there. That is no error, so stderr is silenced
 * during the attempt. */
static bool ask_for_original(const struct node *node, const struct address *address)
{
        _cleanup_close_ int saved_stderr = dup(STDERR_FILENO), nowhere = open("/dev/null", O_WRONLY | O_CLOEXEC);
        struct with_code_answer answer = { .address = "" };
        struct with_code question = node->question;

        question.address = *address;
        memcpy(question.code.key, tls_key_digest(node->key)->bytes, sizeof(question.code.key));
        (void)dup2(nowhere, STDERR_FILENO);
        const bool has_answered = with_code_join(&question, &answer) == WITH_CODE_DONE;
        (void)dup2(saved_stderr, STDERR_FILENO);
        bytes_done(&answer.members);
        return has_answered;
}

/* Returns true if this host is a clone of another host, and the original node still runs there.
 *
 * It looks for the original at the address that the cluster has for the member, because the local settings may have
 * been changed to the clone's address. It falls back to those settings in two cases:
 * - This node is running and has the setting "advertise". The cluster then has the advertised address, which may be
 *   forwarded to this host. This node would answer there, and be mistaken for the original.
 * - The cluster has sent no address. */
static bool is_copy(const struct node *node)
{
        struct address address;

        if ((node->runs && node->config.has_advertise) || !address_parse(node->answer.reply.address, 0, &address))
                address = node->config.peers;
        /* Ask only at an IP address that this host does not have. At any other, this very node might answer. */
        return listen_lacks_address(&address) && ask_for_original(node, &address);
}

/* Returns true if a join was interrupted before it wrote the settings. The sign is that the node has joined a cluster
 * on another host, but is still set to listen only on loopback.
 *
 * "here" is the local IP address of the connection that query_cluster made. If the cluster were on this host, "here"
 * would be a loopback address, or the same address that was dialled. */
static bool lacks_settings(const struct node *node)
{
        struct address here = { .kind = ADDRESS_TCP };

        (void)snprintf(here.host, sizeof(here.host), "%s", node->answer.local_host);
        return node->has_joined && address_is_local(&node->config.peers) && !address_is_local(&here) &&
               strcmp(here.host, node->question.address.host) != 0;
}

/* Returns the standing of a node whose key the cluster knows:
 *   copy       this host is a clone of the member's host, and the original node still runs
 *   joined     the node has joined with this code, is stopped, and still has the member's database
 *   replaced   the code was made to replace the node, or the node is stopped and has lost the member's database
 *   member     the node can keep running as it is
 *   moved      the node is a member, but must listen on another address */
static const char *judge_member(const struct node *node)
{
        /* is_intact: the node is stopped, and has both the key and the database that the cluster knows for this member.
         * The database of a running node cannot be read. */
        bool is_intact = node->answer.reply.join == JOIN_WELCOME && node->identity.node != 0;

        if (is_copy(node))
                return "copy";
        if (node->has_used_code && is_intact)
                return "joined";
        if (is_named_by_code(node) || (!is_intact && !node->runs))
                return "replaced";
        if (!node->runs && (listen_lacks_address(&node->config.peers) || lacks_settings(node)))
                return "moved";
        return "member";
}

/* Returns the node's standing. judge_member handles a member's key. The other results are:
 *   none      there is neither a key nor a database
 *   keyless   there is a database, but no key
 *   removed   the key belongs to a member that was removed
 *   unknown   the cluster does not know the key */
static const char *judge_standing(const struct node *node)
{
        if (!node->key)
                return node->has_database ? "keyless" : "none";
        if (node->answer.reply.join == JOIN_REVOKED)
                return "removed";
        /* Both replies mean that the key belongs to a member. JOIN_COPY adds that the question did not have the id of
         * that member's database (its incarnation). This does not prove a copy. For example, the database of a running
         * node cannot be read, so the question cannot have the right id. */
        if (node->answer.reply.join == JOIN_WELCOME || node->answer.reply.join == JOIN_COPY)
                return judge_member(node);
        return "unknown";
}

/* Prints the result for "dlockctl join". The lines "member" and "join" have the name and the address of the member
 * that has answered. */
static void print_node(struct node *node, const char *standing)
{
        const struct config *config = &node->config;
        struct node_message *reply = &node->answer.reply;
        char address[LIMIT_ADDRESS_BYTES + 16], cluster[ID128_TEXT_BYTES];
        struct address peers = config->peers;
        struct id128 own;

        (void)printf("standing=%s\n", standing);
        (void)printf("name=%s\ndirectory=%s\nruns=%s\n", reply->name[0] ? reply->name : config->name, config->directory,
                     node->runs ? "yes" : "no");
        if (config->clients.count > 0 && config->clients.items[0].kind == ADDRESS_UNIX)
                (void)printf("socket=%s\n", address_format(&config->clients.items[0], address));
        if (store_read_cluster(config->directory, &own) == 0)
                (void)printf("own_cluster=%s\n", id128_format(own, cluster));
        if (!node->key)
                return;
        /* A moved node must listen on the address from which this host has reached the cluster. */
        if (strcmp(standing, "moved") == 0)
                (void)snprintf(peers.host, sizeof(peers.host), "%s", node->answer.local_host);
        reply->witness = reply->witness || config->witness;
        (void)printf("role=%s\naddress=%s\nmember=%s\njoin=%s\ncluster=%s\n", joined_role(reply),
                     address_format(&peers, address), node->answer.member, node->answer.join,
                     id128_format(reply->cluster, cluster));
}

int member_query_run(const struct join *options, unsigned number)
{
        struct node node = { .key = NULL };
        int r = join_read_code(&node.code, &node.secret);

        if (r == EXIT_SUCCESS)
                r = read_settings(options, number, &node.config);
        if (r == EXIT_SUCCESS)
                r = drop_root_and_read_files(&node);
        if (r == EXIT_SUCCESS && node.key)
                r = query_cluster(options, &node);
        if (r == EXIT_SUCCESS)
                print_node(&node, judge_standing(&node));
        bytes_done(&node.answer.members);
        (void)tls_key_free(node.key);
        if (r == EXIT_SUCCESS && fflush(stdout) != 0)
                return fail("cannot write to standard output: %s", strerror(errno));
        return r;
}
