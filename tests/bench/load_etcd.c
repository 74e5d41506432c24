/* load_etcd.c - clients of etcd: gRPC over an HTTP/2 connection, without a proxy. Its messages have few fields, so they
 * are written here.
 *
 * An own lock is a key, created by a transaction if nobody has it, and deleted. A contended lock belongs to etcd's lock
 * service, which queues the clients. Field numbers: rpc.proto and v3lock.proto of etcd. */
#include <arpa/inet.h>
#include <errno.h>
#include <nghttp2/nghttp2.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "bench/load.h"

/* A gRPC message begins with a byte for compression and four for its size. */
#define PREFIX_BYTES 5
#define LEASE_SECONDS 3600

struct message {
        uint8_t data[128 + 2 * LOAD_NAME_BYTES];
        size_t size;
};

/* Each call is a stream of its own, so several clients can share this. */
struct connection {
        int fd;
        nghttp2_session *session; /* NULL: it is not open */
        uint64_t lease;           /* for all own locks of its clients, as a session of etcd's library has one */
};

static struct connection connections[LOAD_SHARED_CONNECTIONS];

struct client {
        struct client_setup setup;
        struct connection *connection;
        bool is_answered, is_good;
        uint64_t lease; /* 0: none */
        struct message request, reply;
        size_t sent;    /* bytes of the request, with its prefix */
        unsigned proof; /* the field that every good answer to this request has */
};

/* --- protocol buffers --- */

static void put(struct message *message, const void *data, size_t size)
{
        if (message->size + size > sizeof(message->data))
                load_fail("etcd: a message of more than %zu bytes", sizeof(message->data));
        (void)memcpy(message->data + message->size, data, size);
        message->size += size;
}

static void put_varint(struct message *message, uint64_t value)
{
        for (; value > 127; value >>= 7)
                put(message, &(uint8_t){ (uint8_t)(value | 128) }, 1);
        put(message, &(uint8_t){ (uint8_t)value }, 1);
}

static void put_number(struct message *message, unsigned field, uint64_t value)
{
        put_varint(message, field << 3);
        put_varint(message, value);
}

static void put_bytes(struct message *message, unsigned field, const void *data, size_t size)
{
        put_varint(message, field << 3 | 2);
        put_varint(message, size);
        put(message, data, size);
}

static uint64_t take_varint(const struct message *message, size_t *at)
{
        uint64_t value = 0;

        for (unsigned shift = 0; shift < 64 && *at < message->size; shift += 7) {
                uint8_t byte = message->data[(*at)++];

                value |= (uint64_t)(byte & 127) << shift;
                if (byte < 128)
                        return value;
        }
        load_fail("etcd: an answer that ends early");
}

/* The number in this field, or the size of its bytes, which begin at *ret_at. 0: the answer does not have it. */
static uint64_t find_field(const struct message *message, unsigned field, size_t *ret_at)
{
        size_t at = PREFIX_BYTES;

        while (at < message->size) {
                uint64_t tag = take_varint(message, &at), value = take_varint(message, &at);

                *ret_at = at;
                if (tag >> 3 == field)
                        return value;
                if ((tag & 7) == 2)
                        at += (size_t)value;
        }
        return 0;
}

/* --- calls --- */

static ssize_t give_request(nghttp2_session *session, int32_t stream, uint8_t *buffer, size_t room, uint32_t *flags,
                            nghttp2_data_source *source, void *userdata)
{
        struct client *client = source->ptr;
        const uint32_t size = htonl((uint32_t)client->request.size);
        const size_t left = PREFIX_BYTES + client->request.size - client->sent, count = left < room ? left : room;
        uint8_t whole[PREFIX_BYTES + sizeof(client->request.data)];

        (void)session, (void)stream, (void)userdata;
        whole[0] = 0;
        (void)memcpy(whole + 1, &size, sizeof(size));
        (void)memcpy(whole + PREFIX_BYTES, client->request.data, client->request.size);
        (void)memcpy(buffer, whole + client->sent, count);
        client->sent += count;
        if (count == left)
                *flags |= NGHTTP2_DATA_FLAG_EOF;
        return (ssize_t)count;
}

static int take_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name, size_t name_size,
                       const uint8_t *value, size_t value_size, uint8_t flags, void *userdata)
{
        struct client *client = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);

        (void)flags, (void)userdata;
        if (name_size == strlen("grpc-status") && memcmp(name, "grpc-status", name_size) == 0)
                client->is_good = value_size == 1 && value[0] == '0';
        if (name_size == strlen("grpc-message") && memcmp(name, "grpc-message", name_size) == 0 && value_size > 0)
                load_fail("etcd: %.*s", (int)value_size, value);
        return 0;
}

static int take_data(nghttp2_session *session, uint8_t flags, int32_t stream, const uint8_t *data, size_t size,
                     void *userdata)
{
        struct client *client = nghttp2_session_get_stream_user_data(session, stream);

        (void)flags, (void)userdata;
        put(&client->reply, data, size);
        return 0;
}

static int end_call(nghttp2_session *session, int32_t stream, uint32_t error, void *userdata)
{
        struct client *client = nghttp2_session_get_stream_user_data(session, stream);

        (void)userdata;
        if (error || !client->is_good)
                load_fail("etcd: a call failed: %s", nghttp2_http2_strerror(error));
        client->is_answered = true;
        return 0;
}

static void send_bytes(const struct connection *connection, const uint8_t *data, size_t size)
{
        if (size > 0 && send(connection->fd, data, size, MSG_NOSIGNAL) != (ssize_t)size)
                load_fail("etcd: %s", strerror(errno));
}

/* All frames that are due, in few pieces. */
static void send_frames(const struct connection *connection)
{
        uint8_t data[65536]; /* a frame has at most 16 KiB */
        const uint8_t *frame;
        size_t size = 0;
        ssize_t n;

        while ((n = nghttp2_session_mem_send(connection->session, &frame)) > 0) {
                if (size + (size_t)n > sizeof(data)) {
                        send_bytes(connection, data, size);
                        size = 0;
                }
                (void)memcpy(data + size, frame, (size_t)n);
                size += (size_t)n;
        }
        if (n < 0)
                load_fail("etcd: %s", nghttp2_strerror((int)n));
        send_bytes(connection, data, size);
}

void client_flush_all(void)
{
        for (size_t i = 0; i < LOAD_SHARED_CONNECTIONS; i++)
                if (connections[i].session)
                        send_frames(&connections[i]);
}

#define HEADER(name, value)                                                                         \
        { (uint8_t *)(uintptr_t)(name), (uint8_t *)(uintptr_t)(value), strlen(name), strlen(value), \
          NGHTTP2_NV_FLAG_NONE }

/* Queues the request for send_frames(). */
static void call(struct client *client, const char *method, unsigned proof)
{
        const nghttp2_nv headers[] = {
                HEADER(":method", "POST"),
                HEADER(":scheme", "http"),
                HEADER(":path", method),
                HEADER(":authority", client->setup.server),
                HEADER("content-type", "application/grpc"),
                HEADER("te", "trailers"),
        };
        nghttp2_data_provider provider = { .source.ptr = client, .read_callback = give_request };
        int stream = nghttp2_submit_request(client->connection->session, NULL, headers,
                                            sizeof(headers) / sizeof(headers[0]), &provider, client);

        if (stream < 0)
                load_fail("etcd: %s", nghttp2_strerror(stream));
        client->proof = proof;
        client->reply.size = 0;
        client->is_answered = client->is_good = false;
        client->sent = 0;
}

/* Sets is_answered of each client whose answer is complete. */
static void receive_frames(const struct connection *connection, int flags)
{
        char data[65536];
        const size_t size = load_receive(connection->fd, data, sizeof(data), flags);
        const ssize_t n = nghttp2_session_mem_recv(connection->session, (const uint8_t *)data, size);

        if (n < 0)
                load_fail("etcd: %s", nghttp2_strerror((int)n));
}

/* --- a client --- */

static void start_session(struct connection *connection)
{
        nghttp2_session_callbacks *callbacks;

        if (nghttp2_session_callbacks_new(&callbacks) != 0)
                load_fail("out of memory");
        nghttp2_session_callbacks_set_on_header_callback(callbacks, take_header);
        nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, take_data);
        nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, end_call);
        if (nghttp2_session_client_new(&connection->session, callbacks, NULL) != 0 ||
            nghttp2_submit_settings(connection->session, NGHTTP2_FLAG_NONE, NULL, 0) != 0)
                load_fail("out of memory");
        nghttp2_session_callbacks_del(callbacks);
}

static uint64_t get_lease(struct client *client)
{
        size_t at;

        client->request.size = 0;
        put_number(&client->request, 1, LEASE_SECONDS);
        call(client, "/etcdserverpb.Lease/LeaseGrant", 2);
        while (!client->is_answered) {
                send_frames(client->connection);
                receive_frames(client->connection, 0);
        }
        return find_field(&client->reply, 2, &at);
}

/* The first client of a connection opens, reads and closes it. */
static bool owns_connection(const struct client *client)
{
        return client->setup.number < LOAD_SHARED_CONNECTIONS;
}

struct client *client_new(const struct client_setup *setup)
{
        struct client *client = calloc(1, sizeof(*client));

        if (!client)
                load_fail("out of memory");
        client->setup = *setup;
        client->connection = &connections[setup->number % LOAD_SHARED_CONNECTIONS];
        if (owns_connection(client)) {
                client->connection->fd = load_connect(setup->server);
                start_session(client->connection);
                client->connection->lease = get_lease(client);
        }
        /* The place of a client in a queue belongs to a lease, so each waiter needs its own. */
        if (setup->is_contended)
                client->lease = get_lease(client);
        else if (setup->has_lease)
                client->lease = client->connection->lease;
        return client;
}

struct client *client_free(struct client *client)
{
        if (owns_connection(client)) {
                nghttp2_session_del(client->connection->session);
                (void)close(client->connection->fd);
        }
        free(client);
        return NULL;
}

int client_get_fd(const struct client *client)
{
        return client->connection->fd;
}

static void create_key(struct client *client)
{
        struct message compare = { 0 }, pair = { 0 }, operation = { 0 };

        put_number(&compare, 1, 0); /* equal */
        put_number(&compare, 2, 1); /* the revision that created the key */
        put_bytes(&compare, 3, client->setup.lock, strlen(client->setup.lock));
        put_number(&compare, 5, 0); /* none */
        put_bytes(&pair, 1, client->setup.lock, strlen(client->setup.lock));
        put_number(&pair, 3, client->lease);
        put_bytes(&operation, 2, pair.data, pair.size);
        put_bytes(&client->request, 1, compare.data, compare.size);
        put_bytes(&client->request, 2, operation.data, operation.size);
        call(client, "/etcdserverpb.KV/Txn", 2);
}

void client_acquire(struct client *client)
{
        client->request.size = 0;
        if (!client->setup.is_contended) {
                create_key(client);
                return;
        }
        put_bytes(&client->request, 1, client->setup.lock, strlen(client->setup.lock));
        put_number(&client->request, 2, client->lease);
        call(client, "/v3lockpb.Lock/Lock", 2);
}

void client_release(struct client *client)
{
        size_t at = 0, size;

        client->request.size = 0;
        if (!client->setup.is_contended) {
                put_bytes(&client->request, 1, client->setup.lock, strlen(client->setup.lock));
                call(client, "/etcdserverpb.KV/DeleteRange", 2);
                return;
        }
        /* The grant, which is still there, has the key. */
        size = (size_t)find_field(&client->reply, 2, &at);
        put_bytes(&client->request, 1, client->reply.data + at, size);
        call(client, "/v3lockpb.Lock/Unlock", 1);
}

void client_check(struct client *client, bool is_consistent)
{
        client->request.size = 0;
        put_bytes(&client->request, 1, client->setup.lock, strlen(client->setup.lock));
        put_number(&client->request, 7, !is_consistent); /* serializable */
        call(client, "/etcdserverpb.KV/Range", 2);
}

bool client_receive(struct client *client)
{
        size_t at;

        if (owns_connection(client))
                receive_frames(client->connection, MSG_DONTWAIT);
        if (!client->is_answered)
                return false;
        client->is_answered = false;
        if (find_field(&client->reply, client->proof, &at) == 0)
                load_fail("etcd: %s is held by another client", client->setup.lock);
        return true;
}
