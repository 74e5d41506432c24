/* dev.c - runs "dlockd --dev", a single node for tests and development.
 *
 * It builds the settings in memory, creates the directories and the socket, and then runs the ordinary daemon. When the
 * node leads and is ready, it prints the path of its socket. A temporary directory is removed at the end. */
#include "dlockd/dev.h"

#include <errno.h>
#include <ftw.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/diag.h"
#include "base/os/file.h"
#include "config/settings.h"
#include "dlockd/daemon.h"
#include "lock/rules.h"

#define SOCKET "/dlock.sock"
/* The state is in a subdirectory with this name. So the files of a real node stay untouched, even if the user names
 * that node's state directory. */
#define STATE "/dlock.state"
#define SCRATCH "/dlock-dev-XXXXXX"
#define RULE_TIMEOUT_MS 60000

/* The settings of the node. No other node ever joins it. With "peers = 0.0.0.0", the node records no address at which
 * other nodes could reach it. It opens no port for them either, because serve() passes it no socket for peers. */
#define SETTINGS                       \
        "[node]\nname = dev\n"         \
        "[listen]\npeers = 0.0.0.0\n"  \
        "[cluster]\nbootstrap = now\n" \
        "[diagnostics]\nlevel = warning\n"

static int load_settings(uint64_t tokens_above, struct config *config)
{
        char text[] = SETTINGS, error[ERROR_BYTES];
        int r = config_settings_try("", 0, "--dev", text, config, error);

        if (r < 0)
                diag_error("%s", error);
        config->is_dev = true;
        config->dev_tokens_above = tokens_above;
        /* The node has one socket for clients. make_directories fills in its address. */
        config->clients.count = 1;
        return r;
}

/* Sets the address of the socket in this directory. Returns false if the path is too long for a socket, or cannot stand
 * in a list of servers, for example because it has a comma. */
static bool place_socket(const char *directory, struct address *address)
{
        char path[PATH_MAX + sizeof(SOCKET)];

        (void)snprintf(path, sizeof(path), "%s" SOCKET, directory);
        return *path == '/' && !strchr(path, ',') && !ini_address(path, 0, address);
}

static int refuse_directory(const char *path, int r)
{
        diag_error("cannot use the directory %s: %s", path, strerror(-r));
        return r;
}

/* Creates a temporary directory, and sets the address of the socket in it. It uses $TMPDIR, or /tmp if $TMPDIR is unset
 * or gives no usable path for a socket. */
static int make_scratch(char ret_scratch[PATH_MAX], struct address *address)
{
        const char *parent = getenv("TMPDIR");
        char path[PATH_MAX] = "";

        if (parent && *parent)
                (void)snprintf(path, sizeof(path), "%s" SCRATCH, parent);
        if (!*path || !place_socket(path, address))
                (void)strcpy(path, "/tmp" SCRATCH);
        if (!mkdtemp(path))
                return refuse_directory(path, -errno);
        (void)place_socket(path, address);
        (void)strcpy(ret_scratch, path);
        return 0;
}

static int make_state_directory(const char *parent, struct config *config)
{
        const int size = snprintf(config->directory, sizeof(config->directory), "%s" STATE, parent);

        if (size >= (int)sizeof(config->directory))
                return refuse_directory(config->directory, -ENAMETOOLONG);
        const int r = file_make_directory(config->directory, 0700);
        if (r < 0)
                return refuse_directory(config->directory, r);
        return 0;
}

/* The socket is in the named directory too, if its path allows that, and otherwise in a temporary one. */
static int use_named_directory(const char *directory, char scratch[PATH_MAX], struct config *config)
{
        struct address *address = &config->clients.items[0];
        char real_directory[PATH_MAX];
        int r = file_make_directory(directory, 0755);

        if (r < 0)
                return refuse_directory(directory, r);
        if (!realpath(directory, real_directory))
                return refuse_directory(directory, -errno);
        if (!place_socket(real_directory, address)) {
                r = make_scratch(scratch, address);
                if (r < 0)
                        return r;
        }
        return make_state_directory(real_directory, config);
}

/* Creates the state directory, and chooses the socket's path. If that needs a temporary directory, "scratch" gets its
 * path, and the caller removes it, also after a failure. */
static int make_directories(const char *directory, char scratch[PATH_MAX], struct config *config)
{
        if (directory)
                return use_named_directory(directory, scratch, config);

        const int r = make_scratch(scratch, &config->clients.items[0]);
        if (r < 0)
                return r;
        return make_state_directory(scratch, config);
}

static int serve(const struct config *config)
{
        const struct address *address = &config->clients.items[0];
        struct listen_sockets clients = { 0 }, peers = { 0 };
        int r = listen_bind(address, &clients);

        if (r < 0) {
                diag_error("cannot listen on %s: %s", address->host,
                           r == -EADDRINUSE ? "another process listens there: stop it, or name another directory"
                                            : strerror(-r));
                return EXIT_FAILURE;
        }
        diag_set_level((enum diag_level)config->log_level);
        r = daemon_run(config, config->directory, &clients, &peers);
        listen_close(&clients);
        return r;
}

static int remove_file(const char *path, _unused_ const struct stat *status, _unused_ int type, _unused_ struct FTW *at)
{
        if (remove(path) < 0)
                diag_warning("cannot remove %s: %s", path, strerror(errno));
        return 0;
}

/* Blocks the signals that stop the node, until the event loop handles them. An early signal would otherwise kill the
 * process and leave the temporary directory behind. */
static void block_signals(void)
{
        sigset_t signals;

        (void)sigemptyset(&signals);
        (void)sigaddset(&signals, SIGTERM);
        (void)sigaddset(&signals, SIGINT);
        (void)sigaddset(&signals, SIGHUP);
        (void)sigprocmask(SIG_BLOCK, &signals, NULL);
}

int dev_run(const char *directory, uint64_t tokens_above)
{
        char scratch[PATH_MAX] = "";
        struct config config;
        int status = EXIT_FAILURE;

        block_signals();
        if (load_settings(tokens_above, &config) == 0 && make_directories(directory, scratch, &config) == 0)
                status = serve(&config);
        if (*scratch)
                (void)nftw(scratch, remove_file, 4, FTW_DEPTH | FTW_PHYS);
        return status;
}

/* Sets a rule that lets everybody use the locks of dlock-redis. "@*" stands for all users on all hosts. No client has
 * sent this request, so its answer is dropped. */
static void allow_redis(struct daemon *daemon)
{
        struct admin_request request = { .kind = ADMIN_RULE, .who = "@*", .by = principal_of_uid(geteuid()) };

        (void)lock_name_set(&request.lock, RULE_REDIS, strlen(RULE_REDIS));
        replica_admin(daemon->replica, &(struct replica_origin){ 0 }, &request, daemon->now + RULE_TIMEOUT_MS);
        daemon_want_turn(daemon);
}

void dev_iterate(struct daemon *daemon)
{
        const struct raft *raft = replica_raft(daemon->replica);

        /* Wait until this node leads and has applied its whole log. If allow_redis is called below, it appends an entry
         * for the rule. A later call then waits here until that entry is applied too. */
        if (daemon->dev_is_ready || daemon->stopping || raft_role(raft) != RAFT_LEADER ||
            replica_applied(daemon->replica) < raft_last(raft))
                return;
        if (!daemon->dev_has_asked &&
            !lock_rules_find(lock_table_rules(replica_table(daemon->replica)), RULE_REDIS, NULL)) {
                daemon->dev_has_asked = true;
                allow_redis(daemon);
                return;
        }
        daemon->dev_is_ready = true;
        (void)printf("DLOCK_SERVER=%s\n", daemon->config.clients.items[0].host);
        (void)fflush(stdout);
}
