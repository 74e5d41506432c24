/* load_zookeeper.c - clients of ZooKeeper: its C library. An own lock is a node that is created and deleted.
 *
 * A contended lock is a queue of nodes, by the recipe for locks of ZooKeeper's documentation: the first node holds it,
 * and each client watches the node before its own. */
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/time.h>
#include <zookeeper/zookeeper.h>

#include "bench/load.h"

#define SESSION_MS 30000

struct client {
        struct client_setup setup;
        zhandle_t *handle; /* belongs to the first client that has it */
        int fd;
        bool is_answered;
        char queue[64];                  /* contended: the parent of all nodes */
        char node[LOAD_NAME_BYTES + 16]; /* what this client creates, and then what it has created */
};

static bool owns_handle(const struct client *client)
{
        return client->setup.number < LOAD_SHARED_CONNECTIONS;
}

static void check(int code, const char *what)
{
        if (code != ZOK)
                load_fail("ZooKeeper: %s: %s", what, zerror(code));
}

/* Sends what is due, and handles what has come. */
static void process(struct client *client, int timeout_ms)
{
        struct timeval time;
        struct pollfd poll_fd = { 0 };
        int interest = 0, events = ZOOKEEPER_READ;

        check(zookeeper_interest(client->handle, &client->fd, &interest, &time), "connection");
        if (timeout_ms > 0) {
                poll_fd.fd = client->fd;
                poll_fd.events =
                        (short)((interest & ZOOKEEPER_READ ? POLLIN : 0) | (interest & ZOOKEEPER_WRITE ? POLLOUT : 0));
                (void)poll(&poll_fd, 1, timeout_ms);
                events = (poll_fd.revents & POLLIN ? ZOOKEEPER_READ : 0) |
                         (poll_fd.revents & POLLOUT ? ZOOKEEPER_WRITE : 0);
        }
        interest = zookeeper_process(client->handle, events);
        if (interest != ZNOTHING)
                check(interest, "connection");
}

static void parent_created(int code, const char *path, const void *data)
{
        struct client *client = (struct client *)(uintptr_t)data;

        (void)path;
        if (code != ZNODEEXISTS)
                check(code, "create");
        client->is_answered = true;
}

static void ignore(zhandle_t *handle, int type, int state, const char *path, void *context)
{
        (void)handle, (void)type, (void)state, (void)path, (void)context;
}

static void open_handle(struct client *client)
{
        zoo_set_debug_level(ZOO_LOG_LEVEL_ERROR);
        client->handle = zookeeper_init(client->setup.server, ignore, SESSION_MS, NULL, NULL, 0);
        if (!client->handle)
                load_fail("ZooKeeper: %s", strerror(errno));
        while (zoo_state(client->handle) != ZOO_CONNECTED_STATE)
                process(client, 1000);
}

struct client *client_new(const struct client_setup *setup)
{
        static const struct client *owners[LOAD_SHARED_CONNECTIONS];
        struct client *client = calloc(1, sizeof(*client));

        if (!client)
                load_fail("out of memory");
        client->setup = *setup;
        if (owns_handle(client)) {
                open_handle(client);
                owners[setup->number] = client;
        } else {
                client->handle = owners[setup->number % LOAD_SHARED_CONNECTIONS]->handle;
                client->fd = owners[setup->number % LOAD_SHARED_CONNECTIONS]->fd;
        }
        if (setup->is_contended) {
                (void)snprintf(client->queue, sizeof(client->queue), "/%s", setup->lock);
                check(zoo_acreate(client->handle, client->queue, "", 0, &ZOO_OPEN_ACL_UNSAFE, 0, parent_created,
                                  client),
                      "create");
                while (!client->is_answered)
                        process(client, 1000);
        }
        return client;
}

struct client *client_free(struct client *client)
{
        if (owns_handle(client))
                (void)zookeeper_close(client->handle);
        free(client);
        return NULL;
}

int client_get_fd(const struct client *client)
{
        return client->fd;
}

static void look_at_queue(struct client *client);

static void node_before_changed(zhandle_t *handle, int type, int state, const char *path, void *context)
{
        (void)handle, (void)state, (void)path;
        if (type == ZOO_DELETED_EVENT)
                look_at_queue(context);
}

static void node_before_checked(int code, const struct Stat *stat, const void *data)
{
        (void)stat;
        if (code == ZNONODE)
                look_at_queue((struct client *)(uintptr_t)data);
        else
                check(code, "exists");
}

/* Names of nodes end with a number of ten digits that rises. */
static void queue_listed(int code, const struct String_vector *names, const void *data)
{
        struct client *client = (struct client *)(uintptr_t)data;
        const char *own = strrchr(client->node, '/') + 1, *before = NULL;
        char path[128];

        check(code, "get children");
        for (int i = 0; i < names->count; i++)
                if (strcmp(names->data[i], own) < 0 && (!before || strcmp(names->data[i], before) > 0))
                        before = names->data[i];
        if (!before) {
                client->is_answered = true;
                return;
        }
        (void)snprintf(path, sizeof(path), "%s/%s", client->queue, before);
        check(zoo_awexists(client->handle, path, node_before_changed, client, node_before_checked, client), "exists");
}

static void look_at_queue(struct client *client)
{
        check(zoo_aget_children(client->handle, client->queue, 0, queue_listed, client), "get children");
}

static void created(int code, const char *path, const void *data)
{
        struct client *client = (struct client *)(uintptr_t)data;

        check(code, "create");
        (void)snprintf(client->node, sizeof(client->node), "%s", path);
        if (client->setup.is_contended)
                look_at_queue(client);
        else
                client->is_answered = true;
}

static void deleted(int code, const void *data)
{
        check(code, "delete");
        ((struct client *)(uintptr_t)data)->is_answered = true;
}

void client_acquire(struct client *client)
{
        int mode = client->setup.has_lease ? ZOO_EPHEMERAL : ZOO_PERSISTENT;

        client->is_answered = false;
        if (client->setup.is_contended) {
                mode = ZOO_EPHEMERAL_SEQUENTIAL;
                (void)snprintf(client->node, sizeof(client->node), "%s/", client->queue);
        } else {
                (void)snprintf(client->node, sizeof(client->node), "/%s", client->setup.lock);
        }
        check(zoo_acreate(client->handle, client->node, "", 0, &ZOO_OPEN_ACL_UNSAFE, mode, created, client), "create");
}

void client_release(struct client *client)
{
        client->is_answered = false;
        check(zoo_adelete(client->handle, client->node, -1, deleted, client), "delete");
}

bool client_receive(struct client *client)
{
        if (owns_handle(client))
                process(client, 0);
        if (!client->is_answered)
                return false;
        client->is_answered = false;
        return true;
}
