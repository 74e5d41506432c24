/* relay.c - dlockctl relay: the far end of an ssh:// address (libdlock/tunnel.h). */
#include "format/relay.h"

#include <errno.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/os/file.h"
#include "base/os/random.h"
#include "cluster.h"

#define COPY_BYTES 65536

/* Returns the path of a local node's socket. The library chooses it, because it prefers a node that is a member.
 * Only --server can name another socket, because the client must not choose it (ADD-ONS.md Y3). The environment is
 * ignored, because sshd may let the client set it. So is client.ini, which may name an ssh:// address again. */
static const char *find_node(struct tool *tool)
{
        struct dlock_answer answer;

        /* Keep libdlock from remembering the cluster here, by a directory that cannot exist. The remote client
         * remembers it itself. And with an SSH key that may run only the relay, it could never make this user forget a
         * cluster. */
        (void)setenv("XDG_STATE_HOME", "/proc/self/none", 1);
        if (!tool->servers)
                tool->servers = "local";
        tool_require(tool_open(tool));
        if (tool_request(tool, &(struct dlock_request){ .operation = DLOCK_OP_STATUS }, &answer) != EXIT_YES)
                tool_exit(RELAY_EXIT_NO_NODE);
        if (*answer.server != '/')
                tool_die(EXIT_USAGE, "invalid --server %s: expected the path of a socket, or local", answer.server);
        return phrase("%s", answer.server);
}

/* True: the input has ended. */
static bool copy_bytes(int from, int to)
{
        char data[COPY_BYTES];
        ssize_t size;

        while ((size = read(from, data, sizeof(data))) > 0 && file_write(to, data, (size_t)size) == 0) {
        }
        return size == 0;
}

/* A node may read no further request until its answers are read, so each direction has a thread. */
static void *copy_requests(void *node)
{
        if (copy_bytes(STDIN_FILENO, *(int *)node))
                _exit(EXIT_YES);
        return NULL;
}

static int command_relay(struct tool *tool, _unused_ char **operands)
{
        struct sockaddr_un own = { .sun_family = AF_UNIX }, address = own;
        pthread_t thread;

        (void)snprintf(address.sun_path, sizeof(address.sun_path), "%s", find_node(tool));
        /* The node recognizes a relay by this abstract name of its socket. */
        (void)snprintf(own.sun_path + 1, sizeof(own.sun_path) - 1, RELAY_SOCKET_PREFIX "%" PRIx64, random_u64());
        tool->dlock = dlock_free(tool->dlock);
        int node = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
        if (node < 0 || bind(node, (struct sockaddr *)&own, sizeof(own)) < 0 ||
            connect(node, (struct sockaddr *)&address, sizeof(address)) < 0 ||
            (errno = pthread_create(&thread, NULL, copy_requests, &node)) != 0)
                tool_die(RELAY_EXIT_NO_NODE, "%s: %s", address.sun_path, strerror(errno));
        (void)copy_bytes(node, STDOUT_FILENO);
        _exit(tool_fail(RELAY_EXIT_NO_NODE, "%s: the node has closed the connection", address.sun_path));
}

const struct command relay_command = {
        COMMAND("relay", "", 0, 0, "Connect a client to this host's node, for ssh://", command_relay),
        .about = "ssh runs this command. It copies bytes between its standard input and output\n"
                 "and the socket of a node. Only --server can name another socket than those in\n"
                 "/run/dlock. See dlock-remote(7).\n",
};
