/* client_socket.c - moves bytes between the socket of a Redis client and its buffers. */
#include "redis/client_socket.h"

#include <errno.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "net/owner.h"
#include "redis/limits.h"

/* An empty buffer with more capacity is freed. */
#define KEPT_BYTES 1024

static void drop_bytes(struct bytes *bytes, size_t count)
{
        bytes_drop(bytes, count);
        if (bytes->size == 0 && bytes->capacity > KEPT_BYTES)
                bytes_done(bytes);
}

void client_socket_done(struct client_socket *client)
{
        (void)close(client->fd);
        bytes_done(&client->in);
        bytes_done(&client->out);
}

/* --- input --- */

bool client_socket_wants_input(const struct client_socket *client)
{
        return client->input != CLIENT_INPUT_ENDED && client->in.size < REDIS_COMMAND_BYTES_MAX;
}

void client_socket_receive(struct client_socket *client)
{
        static uint8_t buffer[REDIS_COMMAND_BYTES_MAX]; /* one thread serves all clients */

        if (!client_socket_wants_input(client))
                return;

        size_t wanted = sizeof(buffer) - client->in.size;
        if (client->input == CLIENT_INPUT_CUT)
                wanted = MIN(wanted, client->bytes_before_cut);

        const ssize_t received = recv(client->fd, buffer, wanted, 0);
        if (received < 0 && errno == EAGAIN)
                return;
        if (received <= 0) {
                client->input = CLIENT_INPUT_ENDED;
                return;
        }

        bytes_put(&client->in, buffer, (size_t)received);
        if (client->input == CLIENT_INPUT_CUT) {
                client->bytes_before_cut -= (size_t)received;
                if (client->bytes_before_cut == 0)
                        client->input = CLIENT_INPUT_ENDED;
        }
}

void client_socket_consume(struct client_socket *client, size_t size)
{
        drop_bytes(&client->in, size);
}

void client_socket_cut_input(struct client_socket *client)
{
        int arrived = 0;

        (void)ioctl(client->fd, FIONREAD, &arrived);
        if (client->input == CLIENT_INPUT_ENDED)
                return;

        client->bytes_before_cut = (size_t)arrived;
        client->input = arrived > 0 ? CLIENT_INPUT_CUT : CLIENT_INPUT_ENDED;
}

void client_socket_discard_late_input(const struct client_socket *client)
{
        static uint8_t dropped[256 * 1024];

        if (client->input == CLIENT_INPUT_ENDED)
                (void)recv(client->fd, dropped, sizeof(dropped), 0);
}

/* --- output --- */

size_t client_socket_send(struct client_socket *client)
{
        if (client->out.size == 0)
                return 0;

        const ssize_t sent = send(client->fd, client->out.data, client->out.size, 0);
        if (sent < 0 && errno == EAGAIN)
                return 0;

        const size_t done = sent < 0 ? client->out.size : (size_t)sent;
        drop_bytes(&client->out, done);
        return done;
}

bool client_socket_has_left(const struct client_socket *client)
{
        struct pollfd state = { .fd = client->fd, .events = POLLRDHUP };
        uid_t uid;

        if (poll(&state, 1, 0) <= 0)
                return false;

        /* POLLHUP and POLLERR prove that the client has left. */
        if (state.revents != POLLRDHUP)
                return true;

        /* POLLRDHUP alone does not, because a client may shut down its sending half and still read. Over TCP, a full
         * close looks the same. All served clients are on this host, so ask whether a process still owns that end. */
        return owner_of_peer(client->fd, &uid) != OWNER_LOCAL;
}
