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
#include <stdarg.h>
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

/* Prints the reason, and yields an exit status. Each function here that returns an int returns such a status. */
_printf_(1, 2) static int fail(const char *format, ...)
{
        va_list arguments;

        va_start(arguments, format);
        vwarnx(format, arguments);
        va_end(arguments);
        return EXIT_FAILURE;
}

/* "This code" is the invite code on standard input. */
enum standing {
        STANDING_NONE,    /* there is neither a key nor a database */
        STANDING_KEYLESS, /* there is a database, but no key */
        STANDING_UNKNOWN, /* the cluster does not know the key */
        STANDING_REMOVED, /* the key belongs to a member that was removed */
        /* In the remaining cases, the key belongs to a member. */
        STANDING_COPY,     /* another host runs a node with the same key, so one of the two is a clone */
        STANDING_JOINED,   /* it has joined with this code, is stopped, and still has the member's database */
        STANDING_REPLACED, /* this code was made to replace it, or it is stopped and has lost that database */
        STANDING_MOVED,    /* it must listen on another address */
        STANDING_MEMBER,   /* it can keep running as it is */
};

static const char *const standing_words[] = {
        [STANDING_NONE] = "none",         [STANDING_KEYLESS] = "keyless", [STANDING_UNKNOWN] = "unknown",
        [STANDING_REMOVED] = "removed",   [STANDING_COPY] = "copy",       [STANDING_JOINED] = "joined",
        [STANDING_REPLACED] = "replaced", [STANDING_MOVED] = "moved",     [STANDING_MEMBER] = "member",
};

/* The node that is examined. Each step of member_query_run fills one group of fields, and changes no other. */
struct node {
        /* From standard input. */
        struct invite_code code;
        struct digest secret; /* the SHA-256 of the code's secret */

        /* From its settings. */
        struct config config;

        /* From its state directory. */
        struct tls_key *key; /* NULL if it has no readable key file */
        /* identity.node is 0 if the node is running, if its database is missing or unreadable, or if the database
         * belongs to no cluster. */
        struct store_identity identity;
        bool runs;
        bool has_database;
        bool has_joined;    /* with any code */
        bool has_used_code; /* it has joined with this code */

        /* From the cluster, which is asked only if the node has a key. */
        struct with_code question;
        struct with_code_answer answer; /* answer.reply.join is the cluster's verdict on the key */

        /* From the member's address, which is dialled only if the key is that of a member. */
        bool has_original;               /* another host has answered there with the same key */
        struct address original_address; /* where it has answered */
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
        if (has_file(config->directory, "dlock.db"))
                return fail("%s", error);
        return EXIT_SUCCESS;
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
        if (!user)
                return EXIT_SUCCESS;
        return join_become_user(user->pw_uid, user->pw_gid);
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

static bool has_key_of_member(const struct node *node)
{
        if (!node->key)
                return false;
        /* Both replies mean that the key belongs to a member. JOIN_COPY adds that the question did not have the id of
         * that member's database (its incarnation). This does not prove a copy. For example, the database of a running
         * node cannot be read, so the question cannot have the right id. */
        return node->answer.reply.join == JOIN_WELCOME || node->answer.reply.join == JOIN_COPY;
}

static bool has_open_invite_for_name(const struct with_code_answer *answer, const struct digest *secret)
{
        _cleanup_free_ struct raft_configuration *configuration =
                raft_configuration_get(answer->reply.configuration_index, answer->members.data, answer->members.size);

        if (!configuration)
                return false;
        const struct raft_invite *invite = raft_configuration_find_invite(configuration, secret);
        return invite && invite->uses > 0 && strcmp(invite->name, answer->reply.name) == 0;
}

/* Returns true if the code was made to replace this node. */
static bool is_named_by_code(const struct node *node)
{
        /* The cluster sends an address only for a member that is connected. */
        const bool is_connected = node->runs && node->answer.reply.address[0] != '\0';

        /* The node may have made the code itself, for its successor (rejoin.h). But a connected node needs no
         * successor, and the cluster may need its vote. */
        if (invite_code_replaces(node->code.secret, tls_key_digest(node->key)))
                return !is_connected;
        return has_open_invite_for_name(&node->answer, &node->secret);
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

/* Returns the address at which the original node would run, if this host were a clone. */
static struct address address_of_original(const struct node *node)
{
        struct address recorded;

        /* The cluster then has the address in the setting "advertise", which may be forwarded to this host. This node
         * would answer there, and be mistaken for the original. */
        if (node->runs && node->config.has_advertise)
                return node->config.peers;
        /* Prefer the cluster's address, because the local settings may have been changed to that of the clone. */
        if (address_parse(node->answer.reply.address, 0, &recorded))
                return recorded;
        return node->config.peers;
}

static bool find_original_at(struct node *node, const struct address *address)
{
        /* Ask only at an IP address that this host does not have. At any other, this very node might answer. */
        if (!listen_lacks_address(address) || !ask_for_original(node, address))
                return false;
        node->original_address = *address;
        return true;
}

/* Uses the network, and may take some seconds. */
static bool search_for_original(struct node *node)
{
        const struct address address = address_of_original(node);
        const bool is_advertised = node->config.has_advertise && strcmp(address.host, node->config.peers.host) != 0;

        /* An answer at "peers" is the better one, because it shows which of the two is the copy (SAFETY.md K9). */
        if (is_advertised && find_original_at(node, &node->config.peers))
                return true;
        return find_original_at(node, &address);
}

/* --- the standing --- */

/* Looks at the local IP address of the connection that query_cluster has made. */
static bool is_cluster_on_this_host(const struct node *node)
{
        struct address here = { .kind = ADDRESS_TCP };

        (void)snprintf(here.host, sizeof(here.host), "%s", node->answer.local_host);
        return address_is_local(&here) || strcmp(here.host, node->question.address.host) == 0;
}

/* Returns true if a join was interrupted before it wrote the settings. The sign is that the node has joined a cluster
 * on another host, but is still set to listen only on loopback. */
static bool lacks_settings(const struct node *node)
{
        return node->has_joined && address_is_local(&node->config.peers) && !is_cluster_on_this_host(node);
}

static enum standing judge_stopped_member(const struct node *node)
{
        const bool has_database_of_member = node->answer.reply.join == JOIN_WELCOME && node->identity.node != 0;

        if (!has_database_of_member)
                return STANDING_REPLACED;
        if (node->has_used_code)
                return STANDING_JOINED;
        if (is_named_by_code(node))
                return STANDING_REPLACED;
        if (listen_lacks_address(&node->config.peers) || lacks_settings(node))
                return STANDING_MOVED;
        return STANDING_MEMBER;
}

static enum standing judge_member(const struct node *node)
{
        if (node->has_original)
                return STANDING_COPY;
        if (!node->runs)
                return judge_stopped_member(node);
        /* The database of a running node cannot be read, so only the code can speak against it. */
        return is_named_by_code(node) ? STANDING_REPLACED : STANDING_MEMBER;
}

static enum standing judge_standing(const struct node *node)
{
        if (!node->key)
                return node->has_database ? STANDING_KEYLESS : STANDING_NONE;
        if (node->answer.reply.join == JOIN_REVOKED)
                return STANDING_REMOVED;
        if (has_key_of_member(node))
                return judge_member(node);
        return STANDING_UNKNOWN;
}

/* --- the result, which "dlockctl join" reads --- */

static void print_local_facts(const struct node *node)
{
        const struct config *config = &node->config;
        const char *name_in_cluster = node->answer.reply.name;
        char address[LIMIT_ADDRESS_BYTES + 16], cluster[ID128_TEXT_BYTES];
        struct id128 own;

        (void)printf("name=%s\n", name_in_cluster[0] != '\0' ? name_in_cluster : config->name);
        (void)printf("directory=%s\n", config->directory);
        (void)printf("runs=%s\n", node->runs ? "yes" : "no");
        if (config->clients.count > 0 && config->clients.items[0].kind == ADDRESS_UNIX)
                (void)printf("socket=%s\n", address_format(&config->clients.items[0], address));
        if (store_read_cluster(config->directory, &own) == 0)
                (void)printf("own_cluster=%s\n", id128_format(own, cluster));
}

static void print_answer(const struct node *node, enum standing standing)
{
        struct node_message reply = node->answer.reply;
        struct address peers = node->config.peers;
        char address[LIMIT_ADDRESS_BYTES + 16], cluster[ID128_TEXT_BYTES];

        /* A moved node must listen on the address from which this host has reached the cluster. */
        if (standing == STANDING_MOVED)
                (void)snprintf(peers.host, sizeof(peers.host), "%s", node->answer.local_host);
        if (node->config.witness)
                reply.witness = true;

        (void)printf("role=%s\n", joined_role(&reply));
        (void)printf("address=%s\n", address_format(&peers, address));
        /* These two are the name and the address of the member that has answered. */
        (void)printf("member=%s\njoin=%s\n", node->answer.member, node->answer.join);
        (void)printf("cluster=%s\n", id128_format(reply.cluster, cluster));
        if (node->has_original)
                (void)printf("twin=%s\n", address_format(&node->original_address, address));
}

static void print_node(const struct node *node, enum standing standing)
{
        (void)printf("standing=%s\n", standing_words[standing]);
        print_local_facts(node);
        if (node->key)
                print_answer(node, standing);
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
        if (r == EXIT_SUCCESS && has_key_of_member(&node))
                node.has_original = search_for_original(&node);
        if (r == EXIT_SUCCESS)
                print_node(&node, judge_standing(&node));
        bytes_done(&node.answer.members);
        (void)tls_key_free(node.key);
        if (r == EXIT_SUCCESS && fflush(stdout) != 0)
                return fail("cannot write to standard output: %s", strerror(errno));
        return r;
}
