/* load_dlock.c - clients of dlock: its library. */
#include <dlock.h>
#include <stdio.h>
#include <stdlib.h>

#include "bench/load.h"

/* Of a lease, as long as ZooKeeper's session. */
#define LEASE_MS 30000

struct client {
        struct dlock *dlock;
        struct client_setup setup;
        uint64_t token; /* of what it holds */
};

struct client *client_new(const struct client_setup *setup)
{
        struct client *client = calloc(1, sizeof(*client));
        struct dlock_answer answer;
        char error[256], id[32];

        if (!client)
                load_fail("out of memory");
        if (dlock_new(&client->dlock, setup->server, error, sizeof(error)) < 0)
                load_fail("%s", error);
        client->setup = *setup;
        (void)snprintf(id, sizeof(id), "client-%u", setup->number);
        /* The check connects it. */
        if (dlock_set_client(client->dlock, id) < 0 || dlock_check(client->dlock, setup->lock, &answer) < 0)
                load_fail("%s", dlock_get_error(client->dlock));
        if (answer.outcome != DLOCK_NO)
                load_fail("%s: %s, expected no: %s", setup->lock, dlock_outcome_name(answer.outcome), answer.reason);
        return client;
}

struct client *client_free(struct client *client)
{
        dlock_free(client->dlock);
        free(client);
        return NULL;
}

int client_get_fd(const struct client *client)
{
        return dlock_get_fd(client->dlock);
}

static void send_request(struct client *client, struct dlock_request request)
{
        request.lock = client->setup.lock;
        if (dlock_submit(client->dlock, &request) < 0 || dlock_process(client->dlock) < 0)
                load_fail("%s", dlock_get_error(client->dlock));
}

void client_acquire(struct client *client)
{
        struct dlock_request request = { .operation = DLOCK_OP_PREEMPT };

        if (client->setup.is_contended)
                request.wait_ms = DLOCK_WAIT_FOREVER;
        if (client->setup.has_lease)
                request.ttl_ms = LEASE_MS;
        send_request(client, request);
}

void client_release(struct client *client)
{
        send_request(client, (struct dlock_request){ .operation = DLOCK_OP_RELEASE, .token = client->token });
}

void client_check(struct client *client, bool is_consistent)
{
        send_request(client, (struct dlock_request){ .operation = DLOCK_OP_CHECK, .consistent = is_consistent });
}

bool client_receive(struct client *client)
{
        struct dlock_answer answer;

        if (dlock_process(client->dlock) < 0)
                load_fail("%s", dlock_get_error(client->dlock));
        if (dlock_next(client->dlock, &answer) <= 0)
                return false;
        if (answer.outcome != DLOCK_YES)
                load_fail("%s: %s %s", client->setup.lock, dlock_outcome_name(answer.outcome), answer.reason);
        client->token = answer.token;
        return true;
}
