/* join.c - "dlockd --join", which makes this host a member with an invite code, before the new node runs.
 *
 * It creates a key in the directory "joining", sends the code to the cluster, and writes the node's first database
 * there. Then it writes the node's settings, and moves the files to its state directory. Each step can be repeated, so
 * the operator can run the command again after an interruption.
 *
 * The command normally runs as root. The steps that use the network or open a database then run in a child process
 * (run_as_owner), as the "user of the nodes". That is the Unix user "dlock".
 *
 * Each node of a host has a "number", which selects its systemd unit: N for follower N, or 0 for dlock-leader. */
#include "dlockd/join/join.h"

#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/os/file.h"
#include "base/path.h"
#include "base/text.h"
#include "config/edit.h"
#include "dlockd/daemon.h"
#include "dlockd/join/joined.h"
#include "dlockd/join/neighbour.h"
#include "dlockd/join/peer_port.h"
#include "dlockd/join/state_dir.h"
#include "dlockd/join/with_code.h"

/* An internal status that is no error: a node of this host is a member already, and its identity has been printed. */
#define EXIT_ALREADY_MEMBER 2

/* Prints the reason on stderr, and evaluates to the exit status. */
#define fail(...) (warnx(__VA_ARGS__), EXIT_FAILURE)

struct work {
        const struct join *join;
        bool ends_at_offer; /* for --offer */
        struct invite_code code;
        struct digest secret;              /* the SHA-256 of the code's secret */
        const struct passwd *user;         /* the owner of the new files; NULL: the user who runs this */
        char directory[CONFIG_PATH_BYTES]; /* the directory "joining", in which the files are prepared */
        struct place place;                /* where the node will run after the join */
};

int join_read_code(struct invite_code *ret_code, struct digest *ret_secret)
{
        char text[256];

        if (!fgets(text, sizeof(text), stdin))
                return fail("there is no code on standard input");
        text[strcspn(text, "\r\n")] = 0;
        if (!invite_code_parse(text, ret_code))
                return fail("the code is mistyped; compare it with the output of \"dlockctl invite\"");
        tls_digest(ret_code->secret, sizeof(ret_code->secret), ret_secret);
        return EXIT_SUCCESS;
}

/* Creates the directory for the settings, the parent of the state directories, and the directory "joining". It also
 * locks that parent, so that only one join runs at a time. *ret_fd gets the descriptor that holds the lock. */
static int prepare_directories(struct work *work, int *ret_fd)
{
        const char *state = work->join->state_directory, *config = work->join->config_directory;

        (void)umask(0022); /* the user of the nodes must be able to enter these directories */
        if (mkdir(state, 0755) < 0 && errno != EEXIST)
                return fail("cannot create %s: %s; run this command as root", state, strerror(errno));
        *ret_fd = open(state, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        if (*ret_fd < 0)
                return fail("cannot open %s: %s", state, strerror(errno));
        if (flock(*ret_fd, LOCK_EX | LOCK_NB) < 0)
                return fail("another join of this host is under way; wait for its end");
        /* If the directory for the settings cannot be written, the join fails only if it runs as root. Any other user
         * may keep the settings elsewhere, so write_settings then skips them. */
        if (mkdir(config, 0755) < 0 && errno != EEXIST && geteuid() == 0)
                return fail("cannot create %s: %s", config, strerror(errno));
        if (access(config, W_OK) < 0 && geteuid() == 0)
                return fail("cannot write the settings of the node to %s: %s", config, strerror(errno));
        (void)umask(0077);
        if (mkdir(work->directory, 0700) < 0 && errno != EEXIST)
                return fail("cannot create %s: %s; run this command as root", work->directory, strerror(errno));
        if (work->user && lchown(work->directory, work->user->pw_uid, work->user->pw_gid) < 0)
                return fail("cannot give %s to the user %s: %s", work->directory, work->user->pw_name, strerror(errno));
        return EXIT_SUCCESS;
}

/* --- as the user who owns the files --- */

/* An interrupted attempt may have left a key, which the cluster may already have admitted. So an existing key is used
 * again. */
static int load_or_create_key(const struct work *work, struct tls_key **ret_key)
{
        const char *path = PATH_IN(work->directory, "node.key");
        int r = tls_key_load(path, ret_key);

        if (r == -ENOENT)
                r = tls_key_create(path, ret_key);
        return r < 0 ? fail("cannot read or create %s: %s", path, strerror(-r)) : EXIT_SUCCESS;
}

/* Prints the identity of a node of this host that is a member already, as lines of KEY=VALUE for "dlockctl join". The
 * line "here=yes" says that no new node was made. */
static int print_neighbour(const struct config *config, struct with_code_answer *answer)
{
        char address[LIMIT_ADDRESS_BYTES + 16];

        answer->reply.witness |= config->witness;
        (void)printf("here=yes\nname=%s\nnumber=%u\nrole=%s\naddress=%s\nmember=%s\njoin=%s\n", config->name,
                     config->instance, joined_role(&answer->reply), address_format(&config->peers, address),
                     answer->member, answer->join);
        return fflush(stdout) == 0 ? EXIT_ALREADY_MEMBER : fail("cannot write to standard output: %s", strerror(errno));
}

/* Something on this host already listens on the address that the new node needs. If that is another node, the
 * "neighbour", this function asks the cluster whether the neighbour's key belongs to a member. If so, the host needs no
 * second node, and the function prints the neighbour's identity. */
static int print_neighbour_if_member(const struct with_code *options, const struct with_code_answer *blocked)
{
        char command[DAEMON_REOPEN_BYTES];
        struct with_code_answer answer = { .address = "" };
        struct with_code question = { .address = options->address, .only_asks = true, .join = options->join };
        struct tls_key *key;

        if (!blocked->neighbour.name[0] || tls_key_load(PATH_IN(blocked->neighbour.directory, "node.key"), &key) < 0)
                return fail("%s", blocked->problem);
        /* Ask with the neighbour's key. This is no join, so the secret of the code is not sent. */
        question.key = key;
        memcpy(question.code.key, options->code.key, sizeof(question.code.key));
        const enum with_code_outcome outcome = with_code_join(&question, &answer);
        (void)tls_key_free(key);
        bytes_done(&answer.members);
        if (outcome != WITH_CODE_DONE)
                return EXIT_FAILURE;
        /* The cluster knows a member by its key and by the id of its database. JOIN_COPY means that only the key
         * matches. That is enough here, because the database of a running node cannot be read, so with_code_join has
         * only guessed the id. */
        if (answer.reply.join == JOIN_WELCOME || answer.reply.join == JOIN_COPY)
                return print_neighbour(&blocked->neighbour, &answer);
        if (answer.reply.join == JOIN_REVOKED)
                return fail("%s of this host was removed from the cluster: run \"%s\", and this command again",
                            blocked->neighbour.name, neighbour_end_command(&blocked->neighbour, command));
        return fail("%s", blocked->problem);
}

/* Chooses the number of the new node from the cluster's reply. A node that the cluster prefers as its leader gets 0,
 * unless it is a witness. A node named follower-N gets N, if N is a valid number without a leading zero. For any other
 * node, neighbour_number_for chooses. */
static unsigned number_of(const struct join *join, const struct node_message *reply)
{
        const char *digits = text_after(reply->name, "follower-");
        uint64_t number;

        if (reply->preferred && !reply->witness)
                return 0;
        if (digits && *digits != '0' && parse_u64(digits, &number) && number >= 1 && number <= CONFIG_INSTANCE_MAX)
                return (unsigned)number;
        /* neighbour_number_for returns 0 if all numbers are in use. Return the highest number then. state_dir_check
         * later finds that its directory is in use, and prints the error. */
        return neighbour_number_for(join, reply->cluster, reply->name) ?: CONFIG_INSTANCE_MAX;
}

/* Checks that the host's settings and the state directory fit the role and the address in the cluster's answer. The
 * parameter "name" is the name that the node will have. */
static int check_node(const struct join *join, const struct with_code_answer *answer, const struct place *place,
                      const char *name)
{
        char peers[LIMIT_ADDRESS_BYTES + 16], error[ERROR_BYTES];
        const struct edit edit = {
                .directory = join->config_directory,
                .number = place->config.instance,
                .peers = joined_address(answer, place->config.instance, peers),
                .join = answer->join,
                .name = name,
                .witness = answer->reply.witness ? "yes" : "no",
        };

        if (edit_check(&edit, error) < 0)
                return fail("%s; then run this command again", error);
        return state_dir_check(place, answer->reply.cluster, name);
}

/* Before the code is used up, the cluster makes an offer, which says what name and role the node would get. This
 * function returns true if the node could run that way.
 *
 * The parameter "name" has the name that this node asks for, or "" if any name will do. This function may fill in an
 * empty name. For example, the cluster offers follower-2, but the host's ini files say that follower 2 is called "db".
 * If the cluster leaves the choice to the node (name_is_free), the function writes "db" into "name". */
static bool accept_offer(const struct join *join, const struct with_code_answer *offer,
                         char name[LIMIT_NODE_NAME_BYTES + 1])
{
        struct place place;

        if (state_dir_find(join, number_of(join, &offer->reply), &place) != EXIT_SUCCESS)
                return false;
        if (!name[0] && offer->reply.name_is_free && strcmp(place.config.name, offer->reply.name) != 0)
                memcpy(name, place.config.name, sizeof(place.config.name));
        return check_node(join, offer, &place, name[0] ? name : offer->reply.name) == EXIT_SUCCESS;
}

/* Returns true if the member that the cluster has just admitted is already a voter. A new member gets its vote only
 * after it has run, and the new node has not run yet. So a vote shows that an earlier node had the same key. The new
 * node does not have that node's log. The caller must then make a new key, because a node with an empty disk must join
 * as a new member (SAFETY.md P7). */
static bool has_vote(const struct with_code_answer *answer)
{
        _cleanup_free_ struct raft_configuration *members =
                raft_configuration_get(answer->reply.configuration_index, answer->members.data, answer->members.size);

        return members && raft_configuration_votes(members, answer->reply.node);
}

/* Makes one attempt with options->key. A node with an empty disk must join as a new member (SAFETY.md P7), so the key
 * of an earlier node gives WITH_CODE_NEW_KEY. An earlier join may have left such a key in the directory "joining". */
static enum with_code_outcome try_key(const struct with_code *options, struct with_code_answer *answer)
{
        if (options->former && digest_equal(tls_key_digest(options->key), tls_key_digest(options->former)))
                return WITH_CODE_NEW_KEY;

        const enum with_code_outcome outcome = with_code_join(options, answer);
        return outcome == WITH_CODE_DONE && has_vote(answer) ? WITH_CODE_NEW_KEY : outcome;
}

/* Asks the cluster to admit the new node, and stores the answer in *answer. If the node's key cannot be used, it makes
 * a new key and asks once more. "former" is the key of the node that the new one replaces, or NULL. Returns an exit
 * status, or EXIT_ALREADY_MEMBER. */
static int try_keys(struct work *work, const struct tls_key *former, struct with_code_answer *answer)
{
        struct with_code options = {
                .code = work->code,
                .join = work->join,
                .former = former,
                .accepts = accept_offer,
                .ends_at_offer = work->ends_at_offer,
        };
        struct tls_key *key;

        if (!address_parse(work->join->address, INI_PORT_PEERS, &options.address))
                return fail("invalid address %s", work->join->address);
        for (int attempt = 0; attempt < 2; attempt++) {
                if (load_or_create_key(work, &key) != EXIT_SUCCESS)
                        return EXIT_FAILURE;
                options.key = key;
                const enum with_code_outcome outcome = try_key(&options, answer);
                (void)tls_key_free(key);

                if (outcome == WITH_CODE_ADDRESS_IN_USE)
                        return print_neighbour_if_member(&options, answer);
                if (outcome != WITH_CODE_NEW_KEY)
                        return outcome == WITH_CODE_DONE ? EXIT_SUCCESS : EXIT_FAILURE;
                (void)unlink(PATH_IN(work->directory, "node.key"));
        }
        return fail("the cluster refuses the key of this node; run this command again");
}

/* The same, but it leaves no new key behind that the cluster cannot have admitted. */
static int enter_cluster(struct work *work, const struct tls_key *former, struct with_code_answer *answer)
{
        const char *key_path = PATH_IN(work->directory, "node.key");
        const bool is_key_new = !file_may_exist(key_path);
        const int r = try_keys(work, former, answer);
        const bool is_admitted = r == EXIT_SUCCESS && !work->ends_at_offer;

        if (is_key_new && answer->unrefused_count == 0 && !is_admitted)
                (void)unlink(key_path);
        return r;
}

/* It asks with the same keys as a join would. So a code that an interrupted join has used up is still accepted. */
static int print_offer(struct work *work)
{
        struct tls_key *former = neighbour_former_key(work->join, &work->code);
        struct with_code_answer answer = { .address = "" };
        char cluster[ID128_TEXT_BYTES];
        const int r = enter_cluster(work, former, &answer);

        bytes_done(&answer.members);
        (void)tls_key_free(former);
        if (r != EXIT_SUCCESS)
                return r;
        (void)printf("cluster=%s\n", id128_format(answer.reply.cluster, cluster));
        return fflush(stdout) == 0 ? EXIT_SUCCESS : fail("cannot write to standard output: %s", strerror(errno));
}

/* Creates the new node's database in the directory "joining". It has only the node's identity. The node gets the log
 * from the leader when it runs. */
static int write_database(const struct work *work, const struct with_code_answer *answer)
{
        struct store_identity identity = { .cluster = answer->reply.cluster,
                                           .node = answer->reply.node,
                                           .incarnation = answer->incarnation };
        struct store *store;
        char error[ERROR_BYTES];

        memcpy(identity.name, answer->reply.name, sizeof(identity.name));
        (void)unlink(PATH_IN(work->directory, "dlock.db"));
        (void)unlink(PATH_IN(work->directory, "dlock.db-wal"));
        (void)unlink(PATH_IN(work->directory, "dlock.db-shm"));
        int r = store_open(work->directory, identity.name, &daemon_kinds, &store, error);
        if (r < 0)
                return fail("%s", error);
        (void)store_write(store, &(struct store_batch){ .identity = &identity });
        r = store_flush(store);
        (void)store_close(store);
        return r < 0 ? fail("cannot write %s/dlock.db: %s", work->directory, strerror(-r)) : EXIT_SUCCESS;
}

/* Joins, and writes the node's files into the directory "joining". It calls check_node although accept_offer normally
 * has done so, because another host may have got the offered name meanwhile. */
static int join_cluster(struct work *work)
{
        struct tls_key *former = neighbour_former_key(work->join, &work->code);
        struct with_code_answer answer = { .address = "" };
        int r = enter_cluster(work, former, &answer);

        if (r == EXIT_SUCCESS)
                r = state_dir_find(work->join, number_of(work->join, &answer.reply), &work->place);
        if (r == EXIT_SUCCESS)
                r = check_node(work->join, &answer, &work->place, answer.reply.name);
        if (r == EXIT_SUCCESS)
                r = write_database(work, &answer);
        if (r == EXIT_SUCCESS &&
            (r = joined_write(work->directory, &work->secret, work->place.config.instance, &answer)) < 0)
                r = fail("cannot write to %s: %s", work->directory, strerror(-r));
        bytes_done(&answer.members);
        (void)tls_key_free(former);
        return r;
}

/* Fails if the node in work->place has no database of a member, or has a damaged one. */
static int check_database(struct work *work)
{
        struct neighbour found;
        enum neighbour_kind kind = neighbour_look(&work->place.config, &found);

        return kind == NEIGHBOUR_NONE || kind == NEIGHBOUR_DAMAGED ? EXIT_FAILURE : EXIT_SUCCESS;
}

static int warn_if_damaged(struct work *work)
{
        struct neighbour found;

        if (neighbour_look(&work->place.config, &found) == NEIGHBOUR_DAMAGED)
                warnx("the database in %s is damaged, and a new node takes its place", work->place.config.directory);
        return EXIT_SUCCESS;
}

static int fill_place(struct work *work)
{
        return state_dir_fill(&work->place, work->directory);
}

/* Deletes the files in the directory "joining". If the key stayed, a later join would become the same member again, but
 * with an empty database. */
static int drop_files(struct work *work)
{
        static const char *const names[] = { "node.key", "joined", "members", "dlock.db" };

        for (size_t i = 0; i < ARRAY_SIZE(names); i++)
                (void)unlink(PATH_IN(work->directory, names[i]));
        return EXIT_SUCCESS;
}

int join_become_user(uid_t user, gid_t group)
{
        if (geteuid() != 0 || user == 0)
                return EXIT_SUCCESS;
        if (setgroups(0, NULL) < 0 || setresgid(group, group, group) < 0 || setresuid(user, user, user) < 0)
                return fail("cannot become the user %u: %s", user, strerror(errno));
        return EXIT_SUCCESS;
}

int join_become_owner(const char *directory, const struct stat *status)
{
        if (file_is_planted_link(directory))
                return fail("%s is a symbolic link to a directory of another user: remove the link", directory);
        return join_become_user(status->st_uid, status->st_gid);
}

/* Runs a step as the user of the nodes, in a child process. The steps that talk to the network or open a database run
 * this way, so that hostile data cannot gain root's rights through them. The changes that the child makes to *work are
 * lost. So join_cluster leaves its results in the file "joined", and root reads that file to write the settings. If
 * work->user is NULL, the step runs in this process. */
static int run_as_owner(struct work *work, int (*step)(struct work *work))
{
        int status = 0;

        if (!work->user)
                return step(work);
        const pid_t child = fork();
        if (child < 0)
                return fail("cannot start a process: %s", strerror(errno));
        if (child == 0) {
                status = join_become_user(work->user->pw_uid, work->user->pw_gid);
                _exit(status == EXIT_SUCCESS ? step(work) : EXIT_FAILURE);
        }
        while (waitpid(child, &status, 0) < 0 && errno == EINTR)
                continue;
        return WIFEXITED(status) ? WEXITSTATUS(status) : EXIT_FAILURE;
}

/* --- as root --- */

/* Returns true if this host has joined with this code before, and still has that node. work->place then has its
 * settings. */
static bool find_joined(struct work *work)
{
        char error[ERROR_BYTES];
        unsigned number;

        for (unsigned i = 0; i <= CONFIG_INSTANCE_MAX; i++) {
                (void)neighbour_settings(work->join, i, &work->place.config, error);
                if (joined_read(work->place.config.directory, &work->secret, &number) && number == i &&
                    run_as_owner(work, check_database) == EXIT_SUCCESS)
                        return true;
        }
        return false;
}

/* The new node listens for other nodes at the address edit->peers. An older node of this host may have the same address
 * in its settings. If somebody started the older node by hand, its socket would keep the new node from starting. So
 * this function sets "peers" in the older node's ini file back to the default address on loopback.
 *
 * A follower-N.ini that dlock did not create keeps its "peers" line, because edit_write only adds keys to such a
 * file. */
static void take_address_from_others(const struct join *join, const struct edit *edit)
{
        char loopback[LIMIT_ADDRESS_BYTES + 16], error[ERROR_BYTES];
        struct edit other = { .directory = edit->directory };
        struct address address;
        struct config config;

        if (!address_parse(edit->peers, INI_PORT_PEERS, &address) || address_is_local(&address))
                return;
        for (; other.number <= CONFIG_INSTANCE_MAX; other.number++) {
                /* For an answer without an address, joined_address gives the default address on loopback. */
                other.peers = joined_address(&(struct with_code_answer){ .address = "" }, other.number, loopback);
                if (other.number != edit->number && neighbour_settings(join, other.number, &config, error) >= 0 &&
                    peer_port_is_configured(&config, &address) && edit_has_file(&other))
                        (void)edit_write(&other, error);
        }
}

/* Writes the node's settings. If the process is not root and cannot write to the directory, this does nothing and
 * succeeds. Such a user may keep the settings elsewhere. */
static int write_settings(const struct join *join, const struct edit *edit)
{
        char error[ERROR_BYTES];

        if (geteuid() != 0 && access(edit->directory, W_OK) < 0)
                return EXIT_SUCCESS;
        if (edit_write(edit, error) < 0)
                return fail("%s; then run this command again", error);
        take_address_from_others(join, edit);
        return EXIT_SUCCESS;
}

/* Writes the settings that follow from the file "joined" in the given directory. */
static int write_joined_settings(const struct work *work, const char *directory)
{
        char peers[JOINED_LINE_BYTES], join[JOINED_LINE_BYTES], name[JOINED_LINE_BYTES], role[JOINED_LINE_BYTES];
        struct edit edit = { .directory = work->join->config_directory, .peers = peers, .join = join, .name = name };

        if (!joined_get(directory, "address", peers) || !joined_get(directory, "join", join) ||
            !joined_get(directory, "name", name) || !joined_get(directory, "role", role))
                return fail("%s/joined is damaged: remove it, and run this command again", directory);
        edit.number = work->place.config.instance;
        edit.witness = strcmp(role, "witness") == 0 ? "yes" : "no";
        return write_settings(work->join, &edit);
}

/* Moves the node's files from "joining" to its state directory. The settings are written before the files are moved. So
 * an interruption never leaves a node that has its files, but lacks its settings. */
static int finish_join(struct work *work)
{
        unsigned number;

        if (!joined_read(work->directory, &work->secret, &number))
                return fail("%s/joined is damaged: remove it, and run this command again", work->directory);
        if (state_dir_find(work->join, number, &work->place) != EXIT_SUCCESS ||
            write_joined_settings(work, work->directory) != EXIT_SUCCESS)
                return EXIT_FAILURE;
        (void)run_as_owner(work, warn_if_damaged);
        if (state_dir_can_be_renamed(&work->place))
                return state_dir_rename(&work->place, work->directory);
        /* The state directory is a mount point or a symbolic link, or may be on another file system. So copy
         * the files. */
        return state_dir_make(&work->place, work->user) == EXIT_SUCCESS ? run_as_owner(work, fill_place) : EXIT_FAILURE;
}

/* Joins, unless this host has already joined with this code. In that case it only writes the node's settings again. */
static int join_once(struct work *work)
{
        if (find_joined(work))
                return write_joined_settings(work, work->place.config.directory);
        const int r = run_as_owner(work, join_cluster);
        return r == EXIT_SUCCESS ? finish_join(work) : r;
}

/* Reads the code, and prepares the directories. *ret_fd is as for prepare_directories. */
static int begin_work(struct work *work, int *ret_fd)
{
        work->user = geteuid() == 0 ? getpwnam("dlock") : NULL;
        (void)snprintf(work->directory, sizeof(work->directory), "%s/joining", work->join->state_directory);
        if (join_read_code(&work->code, &work->secret) != EXIT_SUCCESS)
                return EXIT_FAILURE;
        return prepare_directories(work, ret_fd);
}

int join_ask_for_offer(const struct join *join)
{
        struct work work = { .join = join, .ends_at_offer = true };
        _cleanup_close_ int state_fd = -1;

        if (begin_work(&work, &state_fd) != EXIT_SUCCESS)
                return EXIT_FAILURE;

        const int r = run_as_owner(&work, print_offer);
        (void)rmdir(work.directory); /* it stays if it has the key of an interrupted join */
        return r;
}

int join_run(const struct join *join)
{
        struct work work = { .join = join };
        _cleanup_close_ int state_fd = -1;

        if (begin_work(&work, &state_fd) != EXIT_SUCCESS)
                return EXIT_FAILURE;

        const int r = join_once(&work);
        if (r != EXIT_SUCCESS) {
                (void)rmdir(work.directory); /* it stays if it has a key that the cluster may have admitted */
                return r == EXIT_ALREADY_MEMBER ? EXIT_SUCCESS : r;
        }
        (void)run_as_owner(&work, drop_files);
        (void)rmdir(work.directory);
        if (fsync(state_fd) < 0)
                return fail("cannot sync %s: %s", join->state_directory, strerror(errno));
        if (joined_print(work.place.config.directory, stdout) < 0)
                return fail("joined, but cannot write to standard output: %s", strerror(errno));
        return EXIT_SUCCESS;
}

int join_set_peers(const struct join *join, unsigned number, const char *peers)
{
        const struct edit edit = {
                .directory = join->config_directory, .number = number, .peers = peers, .join = join->address
        };

        return write_settings(join, &edit);
}
