/* server.h - the connections of clients.
 *
 * A connection runs one command at a time, and the next one waits for its turn in the event loop. So a pipeline keeps
 * its order, and does not hold up other clients. */
#pragma once

#include "net/listen.h"
#include "redis/request.h"

struct redis_server;

/* The sockets stay the caller's. 0 or -errno. */
int redis_server_new(struct redis_server **ret_server, struct requests *requests, const struct listen_sockets *sockets);
/* Accepts no more connections, and starts no more commands. Commands that run still get their replies. */
void redis_server_stop(struct redis_server *server);
/* Call requests_done before. Accepts NULL; returns NULL. */
struct redis_server *redis_server_free(struct redis_server *server);
