/* replaced.c - after a restore or a recovery, disables this host's other nodes of the old cluster. The main process
 * finds these nodes, and a child process that is still root disables them. See replaced.h. */
#include "dlockd/replaced.h"

#include <err.h>
#include <errno.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/os/retire_state.h"
#include "base/path.h"
#include "dlockd/daemon.h"
#include "dlockd/join/neighbour.h"
#include "store/backup.h"

/* Loads the settings of the node with this number, where 0 is dlock-leader. Returns false if that fails, or if it is
 * the rescued node itself. */
static bool find_other(const struct replaced *replaced, unsigned number, struct config *ret_config)
{
        enum config_role role = number == 0 ? CONFIG_LEADER : CONFIG_FOLLOWER;
        char error[ERROR_BYTES];

        return config_load(replaced->config_directory, role, number, ret_config, error) >= 0 &&
               strcmp(ret_config->directory, replaced->own->directory) != 0;
}

/* --- the child process, which stays root --- */

/* The systemd units of one node. */
struct node_units {
        char client_socket[DAEMON_UNIT_BYTES + 16];
        char peer_socket[DAEMON_UNIT_BYTES + 16];
        char service[DAEMON_UNIT_BYTES + 16];
};

static struct node_units name_units(const struct config *config)
{
        char name[DAEMON_UNIT_BYTES];
        struct node_units units;

        (void)snprintf(units.client_socket, sizeof(units.client_socket), "%s.socket", daemon_unit(config, "", name));
        (void)snprintf(units.peer_socket, sizeof(units.peer_socket), "%s.socket", daemon_unit(config, "-peer", name));
        (void)snprintf(units.service, sizeof(units.service), "%s.service", daemon_unit(config, "", name));
        return units;
}

static const char *find_systemctl(void)
{
        const char *program = getenv("DLOCK_SYSTEMCTL");

        return program ? program : "systemctl";
}

/* Returns true if the command succeeds. */
static bool run_command(const char *const words[])
{
        int status;
        pid_t pid;

        if (posix_spawnp(&pid, words[0], NULL, NULL, (char *const *)words, environ) != 0)
                return false;
        if (waitpid(pid, &status, 0) != pid)
                return false;
        return status == 0;
}

static bool is_any_enabled(const struct node_units *units)
{
        return run_command((const char *[]){ find_systemctl(), "--quiet", "is-enabled", units->client_socket,
                                             units->peer_socket, units->service, NULL });
}

/* The sockets are stopped before the service, because a connection would otherwise start the service again. */
static bool disable_units(const struct node_units *units)
{
        return run_command((const char *[]){ find_systemctl(), "--quiet", "disable", "--now", units->client_socket,
                                             units->peer_socket, units->service, NULL });
}

/* Moves the state directory of a disabled node to another name, and prints the result. The path could lead to the
 * directory of the rescued node, for example through a symbolic link. That directory must stay, so
 * retire_state_directory gets its path too, and compares the two. */
static void move_away(const struct replaced *replaced, const struct config *config, const char *unit)
{
        char kept[RETIRE_STATE_PATH_BYTES];
        int r = retire_state_directory(config->directory, replaced->own->directory, "before-recover", kept);

        if (r == 0)
                (void)printf("Ended:    %s is disabled, and its state directory is kept as %s\n", unit, kept);
        else if (r == -ENOENT)
                (void)printf("Ended:    %s is disabled\n", unit);
        else
                warnx("%s is disabled, but %s cannot be moved away: %s", unit, config->directory, strerror(-r));
}

/* Disables a node, and moves its state directory away. */
static void end_node(const struct replaced *replaced, const struct config *config)
{
        const struct node_units units = name_units(config);
        const char *database = PATH_IN(config->directory, "dlock.db");
        char unit[DAEMON_UNIT_BYTES];

        (void)daemon_unit(config, "", unit);
        /* Skip a node that has no database and is not enabled. Most hosts have settings for dlock-leader, but have
         * never run it. */
        if (access(database, F_OK) < 0 && !is_any_enabled(&units))
                return;
        if (disable_units(&units))
                move_away(replaced, config, unit);
        else
                warnx("cannot disable %s, which could start another cluster: run \"systemctl disable --now %s %s %s\","
                      " and move %s away",
                      unit, units.client_socket, units.peer_socket, units.service, config->directory);
}

/* The main loop of the child. Each byte from the socket is the number of a node to disable. The loop ends when the main
 * process closes the socket. */
static int serve_requests(const struct replaced *replaced, int fd)
{
        struct config config;
        uint8_t number;

        while (read(fd, &number, 1) == 1)
                if (number <= CONFIG_INSTANCE_MAX && find_other(replaced, number, &config))
                        end_node(replaced, &config);
        return fflush(stdout) == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}

int replaced_start_child(struct replaced *replaced)
{
        int fds[2];

        if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds) < 0)
                return -errno;
        _cleanup_close_ int parent_fd = fds[0], child_fd = fds[1];
        const pid_t child = fork();
        if (child == 0) {
                (void)close(parent_fd);
                _exit(serve_requests(replaced, child_fd));
        }
        if (child < 0)
                return -errno;
        replaced->child = child;
        replaced->fd = TAKE_FD(parent_fd);
        return 0;
}

/* --- in the main process, which is no longer root --- */

/* Finds the cluster of another node of this host. *ret_cluster is null if the node is in none. Returns false if there
 * is no such node, or its cluster cannot be read. */
static bool find_cluster(const struct replaced *replaced, unsigned number, struct config *ret_config,
                         struct id128 *ret_cluster)
{
        return find_other(replaced, number, ret_config) && store_read_cluster(ret_config->directory, ret_cluster) == 0;
}

void replaced_print_plan(const struct replaced *replaced, struct id128 cluster)
{
        char unit[DAEMON_UNIT_BYTES];
        struct config config;
        struct id128 found;

        if (replaced->child == 0)
                return;
        for (unsigned number = 0; number <= CONFIG_INSTANCE_MAX; number++)
                if (find_cluster(replaced, number, &config, &found) && id128_equal(found, cluster))
                        (void)printf("Ends:     %s, another node of the old cluster on this host\n",
                                     daemon_unit(&config, "", unit));
}

/* Warns of a node of this host that belongs to another cluster than the one that the rescue has replaced. Only a person
 * knows whether that cluster is still needed, so the node is not disabled. */
static void warn_of_other_cluster(const struct config *config)
{
        char unit[DAEMON_UNIT_BYTES], command[DAEMON_REOPEN_BYTES];

        (void)printf(
                "Beware:   %s belongs to yet another cluster, which clients may use. Unless you need it:\n"
                "          %s\n",
                daemon_unit(config, "", unit), neighbour_end_command(config, command));
}

void replaced_disable_nodes(struct replaced *replaced, struct id128 cluster)
{
        struct config config;
        struct id128 found;

        (void)fflush(stdout);
        if (replaced->child == 0)
                return;
        for (uint8_t number = 0; number <= CONFIG_INSTANCE_MAX; number++) {
                if (!find_cluster(replaced, number, &config, &found))
                        continue;
                /* Number 0 is dlock-leader, which could create a cluster if it is in none. A follower that is in no
                 * cluster creates none, and is left alone. */
                if (id128_equal(found, cluster) || (number == 0 && id128_is_null(found)))
                        (void)send(replaced->fd, &number, 1, MSG_NOSIGNAL);
                else if (!id128_is_null(found))
                        warn_of_other_cluster(&config);
        }
        replaced_stop_child(replaced);
}

void replaced_stop_child(struct replaced *replaced)
{
        if (replaced->child == 0)
                return;
        (void)close(replaced->fd);
        (void)waitpid(replaced->child, NULL, 0);
        replaced->child = 0;
}
