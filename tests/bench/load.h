/* load.h - the clients of one lock service, for make bench-peers.
 *
 * load.c is the same for every service: it asks again when an answer is there. Each load_SERVICE.c has the functions
 * client_* for its service. A client has one request in flight. Whatever goes wrong ends the program. */
#pragma once

#include <stdbool.h>
#include <stddef.h>

/* The longest name of a lock, with its zero. */
#define LOAD_NAME_BYTES 256
/* The libraries of etcd and ZooKeeper let all threads of a program use one connection, which costs etcd much less.
 * Their clients stand for so many programs: client n shares the connection of client n % LOAD_SHARED_CONNECTIONS. */
#define LOAD_SHARED_CONNECTIONS 4

struct client;

struct client_setup {
        const char *server; /* "ADDRESS:PORT" */
        const char *lock;   /* outlives the client; load.c may write another name there before client_acquire() */
        unsigned number;    /* 0 for the first client */
        bool has_lease;     /* the service frees the lock if the client dies */
        bool is_contended;  /* all clients want the same lock, and wait for it */
        bool reconnects;    /* each request has a new connection, and so a new descriptor */
};

/* Connects. Clients are made in the order of their numbers, and freed in the opposite order. */
struct client *client_new(const struct client_setup *setup);
/* The default closes the descriptor, and frees the client. */
struct client *client_free(struct client *client);
/* Readable when there is something to receive. client_receive() is then called for all clients that have this
 * descriptor, beginning with the lowest number. */
int client_get_fd(const struct client *client);
void client_acquire(struct client *client);
void client_release(struct client *client);
/* Reads the lock, which the client holds. Only some services have it. */
void client_check(struct client *client, bool is_consistent) __attribute__((weak));
/* Never waits. True: the request is answered, and the lock acquired or released. Also called now and then when nothing
 * is readable. */
bool client_receive(struct client *client);
/* Sends the requests that the clients have collected. The default does nothing. */
void client_flush_all(void);

/* For the services: prints an error and exits. */
_Noreturn void load_fail(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* Returns 32 random bits. */
unsigned long load_draw_bits(void);
/* A connected TCP socket that sends at once. */
int load_connect(const char *server);
void load_send(int fd, const char *text);
/* Returns the number of bytes; 0: there are none yet. flags: of recv(2). */
size_t load_receive(int fd, char *buffer, size_t size, int flags);
