/* exchange.h - an "exchange" is one HTTP request with its answer.
 *
 * libmicrohttpd (MHD) parses the request, and calls back in this order:
 *
 * 1. exchange_begin(), when it has read the request line.
 * 2. exchange_continue(), for the headers, for each part of the body, and at the end of the request. That last call
 *    runs the "route", the handler of the path. If that does not answer at once, the connection is suspended.
 * 3. exchange_continue() again, when the route's answer has woken the connection.
 * 4. exchange_end(), when the answer is sent or the connection has failed.
 *
 * A route sees only exchange->request, and uses the server_ functions of server.h on it.
 *
 * The "peer" is the HTTP connection. It "is spare" if it was accepted above the limit of connections. It then gets one
 * answer, and may not wait for a lock. */
#pragma once

#include <sys/queue.h>

#include "web/http/headers.h"
#include "web/http/server.h"
#include "web/http/url.h"

enum exchange_stage {
        EXCHANGE_READING_HEADERS,
        EXCHANGE_READING_BODY,
        EXCHANGE_HANDLED,  /* its route is running, or has answered */
        EXCHANGE_SLEEPING, /* its connection is suspended until the route answers */
        EXCHANGE_DEAD,     /* its client has left, or has got a refusal past libmicrohttpd */
};

/* Only exchange.c changes this, except for "request", in which dispatch.c and the routes set some fields. */
struct exchange {
        struct server_request request; /* what routes know of it */
        LIST_ENTRY(exchange) link;
        struct server *server;
        struct peer *peer;
        struct MHD_Connection *connection;
        struct url url;
        bool has_valid_url, is_head;
        enum exchange_stage stage;
        char *body;
        size_t body_size_max;

        /* The answer. */
        struct headers headers;
        unsigned status;
        struct MHD_Response *response; /* NULL: it is not answered yet */
};

/* The callbacks for MHD. Their context is the server. MHD keeps the exchange that the first one returns. */
void *exchange_begin(void *context, const char *target, struct MHD_Connection *connection);
enum MHD_Result exchange_continue(void *context, struct MHD_Connection *connection, const char *url, const char *method,
                                  const char *version, const char *data, size_t *data_size, void **exchange_data);
void exchange_end(void *context, struct MHD_Connection *connection, void **data, enum MHD_RequestTerminationCode code);

struct exchange *exchange_of(const struct server_request *request);
/* Takes over the response, and sends it soon. */
void exchange_answer(struct exchange *exchange, unsigned status, struct MHD_Response *response);
/* The server stops. If the exchange waits for its route, this cancels the route and answers with an error. */
void exchange_stop_waiting(struct exchange *exchange);
/* For an exchange whose end MHD has not reported. */
void exchange_free(struct exchange *exchange);
