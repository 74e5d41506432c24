/* load.h - the clients of one lock service, for make bench-peers.
 *
 * load.c is the same for every service: it asks again when an answer is there. Each load_SERVICE.c has the functions
 * client_* for its service. A client has a connection of its own, and one request in flight. Whatever goes wrong ends
 * the program. */
#pragma once

#include <stdbool.h>
#include <stddef.h>

struct client;

/* Connects to server, "ADDRESS:PORT". number: 0 for the first client. is_contended: all clients want the same lock, and
 * wait for it. */
struct client *client_new(const char *server, const char *lock, unsigned number, bool is_contended);
/* The default closes the descriptor, and frees the client. */
struct client *client_free(struct client *client);
/* Readable when there is something to receive. */
int client_get_fd(const struct client *client);
void client_acquire(struct client *client);
void client_release(struct client *client);
/* Reads the lock, which the client holds. Only some services have it. */
void client_check(struct client *client, bool is_consistent) __attribute__((weak));
/* Never waits. True: the request is answered, and the lock acquired or released. Also called now and then when nothing
 * is readable. */
bool client_receive(struct client *client);

/* For the services: prints an error and exits. */
_Noreturn void load_fail(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* A connected TCP socket that sends at once. */
int load_connect(const char *server);
void load_send(int fd, const char *text);
/* Returns the number of bytes; 0: there are none yet. flags: of recv(2). */
size_t load_receive(int fd, char *buffer, size_t size, int flags);
