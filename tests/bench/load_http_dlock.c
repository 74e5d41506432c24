/* load_http_dlock.c - clients of dlock-web, each with one connection of HTTP/1.1.
 *
 * As the manual says, each acquisition has a new random holder. Clients of etcd do what those in load_etcd.c do, but
 * without a lease, and they have no contended lock. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "bench/load.h"

#ifndef IS_ETCD
#define IS_ETCD false
#endif
#define LINE_BYTES (LOAD_NAME_BYTES + 64)
#define TOKEN "\"token\":"
#define LENGTH "Content-Length: "

struct client {
        int fd;
        struct client_setup setup;
        unsigned long long token;
        const char *proof; /* a success has this text */
        char received[2048];
        size_t size;
};

static void send_request(struct client *client, const char *line, const char *body, const char *proof)
{
        char text[1024];

        (void)snprintf(text, sizeof(text),
                       "%s HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n" LENGTH "%zu\r\n\r\n%s",
                       line, strlen(body), body);
        if (client->setup.reconnects) {
                (void)close(client->fd);
                client->fd = load_connect(client->setup.server);
        }
        client->proof = proof;
        client->size = 0;
        load_send(client->fd, text);
}

struct client *client_new(const struct client_setup *setup)
{
        struct client *client = calloc(1, sizeof(*client));

        if (!client || (IS_ETCD && setup->is_contended))
                load_fail("%s: expected memory, and a lock for each client", setup->lock);
        client->fd = load_connect(setup->server);
        client->setup = *setup;
        return client;
}

int client_get_fd(const struct client *client)
{
        return client->fd;
}

/* etcd wants its keys in Base64, and eight digits are valid in that. */
void client_acquire(struct client *client)
{
        char line[LINE_BYTES] = "POST /v3/kv/txn", body[256];

        if (IS_ETCD) {
                (void)snprintf(body, sizeof(body),
                               "{\"compare\":[{\"key\":\"%1$08u\",\"target\":\"CREATE\",\"create_revision\":0}],"
                               "\"success\":[{\"request_put\":{\"key\":\"%1$08u\"}}]}",
                               client->setup.number);
        } else {
                (void)snprintf(line, sizeof(line), "PUT /v1/locks/%s", client->setup.lock);
                (void)snprintf(body, sizeof(body), "{\"holder\":\"%08lx%08lx%08lx%08lx\",\"wait_ms\":60000}",
                               load_draw_bits(), load_draw_bits(), load_draw_bits(), load_draw_bits());
        }
        send_request(client, line, body, IS_ETCD ? "\"succeeded\":true" : "HTTP/1.1 201");
}

void client_release(struct client *client)
{
        char text[LINE_BYTES];

        if (IS_ETCD) {
                (void)snprintf(text, sizeof(text), "{\"key\":\"%08u\"}", client->setup.number);
                send_request(client, "POST /v3/kv/deleterange", text, "\"deleted\":\"1\"");
        } else {
                (void)snprintf(text, sizeof(text), "DELETE /v1/locks/%s?token=%llu", client->setup.lock, client->token);
                send_request(client, text, "", "HTTP/1.1 204");
        }
}

static bool is_complete(const char *answer)
{
        const char *body = strstr(answer, "\r\n\r\n"), *length = strstr(answer, LENGTH);

        if (body && strstr(answer, "Transfer-Encoding: chunked"))
                return strstr(body + 4, "\r\n0\r\n") && strstr(body + 4, "\r\n\r\n");
        return body && (!length || strlen(body + 4) == strtoul(length + strlen(LENGTH), NULL, 10));
}

bool client_receive(struct client *client)
{
        const size_t space = sizeof(client->received) - 1 - client->size;
        const size_t n = load_receive(client->fd, client->received + client->size, space, MSG_DONTWAIT);
        const char *token;

        if (n == 0)
                return false;
        client->size += n;
        client->received[client->size] = '\0';
        if (!is_complete(client->received))
                return false;
        if (!strstr(client->received, client->proof))
                load_fail("HTTP: answer %s, expected %s", client->received, client->proof);
        token = strstr(client->received, TOKEN);
        if (token)
                client->token = strtoull(token + strlen(TOKEN), NULL, 10);
        return true;
}
