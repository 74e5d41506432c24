/* load_redis.c - clients of Redis: SET NX PX and DEL for own locks.
 *
 * A contended lock is a list with one element. BLPOP waits for it in order, and RPUSH hands it on. Redis has nothing
 * that costs less. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "bench/load.h"

#ifndef AS_LIBRARY
#define AS_LIBRARY false
#endif
#define RELEASE "if redis.call('get', KEYS[1]) ~= ARGV[1] then return 0 end return redis.call('del', KEYS[1])"

struct exchange {
        char question[256 + LOAD_NAME_BYTES], answer[128];
};

struct client {
        int fd;
        struct client_setup setup;
        char lock[LOAD_NAME_BYTES]; /* the name that these two have */
        struct exchange acquire, release;
        const char *expected; /* the answer to the request in flight */
        char received[128];
        size_t size;
};

static void send_command(struct client *client, const struct exchange *exchange)
{
        client->expected = exchange->answer;
        client->size = 0;
        load_send(client->fd, exchange->question);
}

/* The expected answer is known to the last byte. */
static bool receive(struct client *client, int flags)
{
        size_t n = load_receive(client->fd, client->received + client->size, sizeof(client->received) - client->size,
                                flags);

        if (n == 0)
                return false;
        client->size += n;
        if (client->size > strlen(client->expected) || memcmp(client->received, client->expected, client->size) != 0)
                load_fail("Redis: answer %.*s, expected %s", (int)client->size, client->received, client->expected);
        return client->size == strlen(client->expected);
}

/* words ends with NULL. */
static void set_exchange(struct exchange *exchange, const char *const words[], const char *answer)
{
        int size = 0, count = 0;

        while (words[count])
                count++;
        size = snprintf(exchange->question, sizeof(exchange->question), "*%d\r\n", count);
        for (int i = 0; i < count; i++)
                size += snprintf(exchange->question + size, sizeof(exchange->question) - (size_t)size, "$%zu\r\n%s\r\n",
                                 strlen(words[i]), words[i]);
        (void)snprintf(exchange->answer, sizeof(exchange->answer), "%s\r\n", answer);
}

/* The list, with the element that the first holder takes. */
static void make_list(struct client *client, const char *lock)
{
        struct exchange empty;

        set_exchange(&empty, (const char *const[]){ "LTRIM", lock, "1", "0", NULL }, "+OK");
        send_command(client, &empty);
        while (!receive(client, 0))
                ;
        send_command(client, &client->release);
        while (!receive(client, 0))
                ;
}

static void set_own_exchanges(struct client *client)
{
        const char *lock = client->setup.lock;

        (void)snprintf(client->lock, sizeof(client->lock), "%s", lock);
        if (client->setup.has_lease)
                set_exchange(&client->acquire, (const char *const[]){ "SET", lock, "1", "NX", "PX", "60000", NULL },
                             "+OK");
        else
                set_exchange(&client->acquire, (const char *const[]){ "SET", lock, "1", "NX", NULL }, "+OK");
        if (AS_LIBRARY)
                set_exchange(&client->release, (const char *const[]){ "EVAL", RELEASE, "1", lock, "1", NULL }, ":1");
        else
                set_exchange(&client->release, (const char *const[]){ "DEL", lock, NULL }, ":1");
}

struct client *client_new(const struct client_setup *setup)
{
        struct client *client = calloc(1, sizeof(*client));
        const char *lock = setup->lock;
        char popped[64];

        if (!client)
                load_fail("out of memory");
        client->setup = *setup;
        client->fd = load_connect(setup->server);
        if (setup->is_contended) {
                (void)snprintf(popped, sizeof(popped), "*2\r\n$%zu\r\n%s\r\n$1\r\n1", strlen(lock), lock);
                set_exchange(&client->acquire, (const char *const[]){ "BLPOP", lock, "0", NULL }, popped);
                set_exchange(&client->release, (const char *const[]){ "RPUSH", lock, "1", NULL }, ":1");
                if (setup->number == 0)
                        make_list(client, lock);
        }
        return client;
}

int client_get_fd(const struct client *client)
{
        return client->fd;
}

void client_acquire(struct client *client)
{
        if (!client->setup.is_contended && strcmp(client->lock, client->setup.lock) != 0)
                set_own_exchanges(client);
        send_command(client, &client->acquire);
}

void client_release(struct client *client)
{
        send_command(client, &client->release);
}

bool client_receive(struct client *client)
{
        return receive(client, MSG_DONTWAIT);
}
