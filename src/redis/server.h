/* server.h - the listening sockets of dlock-redis, and its orderly stop. */
#pragma once

#include "net/listen.h"
#include "redis/request.h"

struct redis_server;

/* The sockets stay the caller's. 0 or -errno. */
int redis_server_new(struct redis_server **ret_server, struct requests *requests, const struct listen_sockets *sockets);
/* Accepts no more connections, answers the commands that have arrived, and then ends the event loop. */
void redis_server_stop(struct redis_server *server);
/* Call requests_done before. Accepts NULL; returns NULL. */
struct redis_server *redis_server_free(struct redis_server *server);
