#include "web/http/exchange.h"

#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/cleanup.h"
#include "base/parse.h"
#include "web/http/dispatch.h"
#include "web/http/oversize.h"
#include "web/http/server_internal.h"

/* --- answers --- */

struct exchange *exchange_of(const struct server_request *request)
{
        return (struct exchange *)request; /* its first member */
}

void exchange_answer(struct exchange *exchange, unsigned status, struct MHD_Response *response)
{
        exchange->status = status;
        exchange->response = response;
        if (exchange->stage == EXCHANGE_SLEEPING) {
                exchange->stage = EXCHANGE_HANDLED;
                server_wake(exchange->server, exchange->connection);
        }
}

void server_set_header(struct server_request *request, const char *name, const char *value)
{
        headers_add(&exchange_of(request)->headers, name, value);
}

static void send_answer(struct server_request *request, unsigned status, const char *type, const void *body,
                        size_t size, enum MHD_ResponseMemoryMode mode)
{
        struct MHD_Response *response = MHD_create_response_from_buffer(size, (void *)body, mode);

        if (!response)
                abort();
        server_set_header(request, "Content-Type", type);
        exchange_answer(exchange_of(request), status, response);
}

void server_answer(struct server_request *request, unsigned status, const char *type, const void *body, size_t size)
{
        struct exchange *exchange = exchange_of(request);

        /* A large answer counts against its client's share of memory until it is sent. */
        if (size > WEB_ANSWER_BYTES_FREE && !shares_book(exchange->server, exchange->peer, SHARE_ANSWER_BYTES, size)) {
                server_refuse_busy(request,
                                   "Clients have not read earlier answers. Read them, and send the request again.");
                return;
        }
        send_answer(request, status, type, body, size, MHD_RESPMEM_MUST_COPY);
}

void server_answer_static(struct server_request *request, unsigned status, const char *type, const void *body,
                          size_t size)
{
        send_answer(request, status, type, body, size, MHD_RESPMEM_PERSISTENT);
}

/* --- limits --- */

static void close_after_answer(struct exchange *exchange)
{
        if (!exchange->peer->is_last_answer)
                server_set_header(&exchange->request, "Connection", "close");
        exchange->peer->is_last_answer = true;
}

/* Counts the request as one that waits for a lock. Returns false if too many wait already. */
bool server_begin_wait(struct server_request *request)
{
        struct exchange *exchange = exchange_of(request);

        if (exchange->peer->uses[SHARE_WAITS] > 0)
                return true;
        /* shares_book reserves a place among the waiting requests, if one is free. */
        if (!exchange->peer->is_spare && shares_book(exchange->server, exchange->peer, SHARE_WAITS, 1))
                return true;
        /* Too many requests wait already. If the refused clients kept their connections open, they could use up all
         * connections of their user. */
        close_after_answer(exchange);
        return false;
}

static void refuse_size(struct exchange *exchange, enum oversize part)
{
        oversize_refuse(exchange->peer->fd, part);
        exchange->stage = EXCHANGE_DEAD;
        exchange->peer->is_last_answer = true;
}

/* --- what a route can ask about its request --- */

const char *server_query(const struct server_request *request, const char *key)
{
        return url_get(&exchange_of(request)->url, key);
}

const struct url *server_url(const struct server_request *request)
{
        return &exchange_of(request)->url;
}

const char *server_header(const struct server_request *request, const char *name)
{
        return MHD_lookup_connection_value(exchange_of(request)->connection, MHD_HEADER_KIND, name);
}

bool server_has_left(const struct server_request *request)
{
        struct pollfd end = { .fd = exchange_of(request)->peer->fd, .events = POLLRDHUP };

        return poll(&end, 1, 0) > 0;
}

/* --- the life of an exchange --- */

void *exchange_begin(void *context, const char *target, struct MHD_Connection *connection)
{
        struct exchange *exchange = alloc_zeroed(1, sizeof(*exchange));
        struct server *server = context;

        exchange->server = server;
        exchange->connection = connection;
        exchange->peer = connections_get_peer(connection);
        exchange->stage = EXCHANGE_READING_HEADERS;
        exchange->has_valid_url = url_parse(&exchange->url, target);
        exchange->request = (struct server_request){ .path = exchange->url.path,
                                                     .name = "",
                                                     .body = "",
                                                     .cluster = server->cluster,
                                                     .loop = server->loop,
                                                     .settings = server->settings };
        if (exchange->peer->kind == OWNER_LOCAL) {
                exchange->request.is_user = true;
                exchange->request.uid = exchange->peer->uid;
        }
        exchange->peer->exchange = exchange;
        LIST_INSERT_HEAD(&server->exchanges, exchange, link);

        if (oversize_is_in_target(target))
                refuse_size(exchange, OVERSIZE_TARGET);
        return exchange;
}

void exchange_free(struct exchange *exchange)
{
        LIST_REMOVE(exchange, link);
        exchange->peer->exchange = NULL;
        /* The connection still counts against its client's limits, but the wait, stream or answer of this request no
         * longer does. */
        for (enum share share = SHARE_CONNECTIONS + 1; share < SHARE_COUNT; share++)
                exchange->peer->uses[share] = 0;
        if (exchange->response)
                MHD_destroy_response(exchange->response);
        headers_done(&exchange->headers);
        url_done(&exchange->url);
        free(exchange->body);
        free(exchange);
}

void exchange_end(_unused_ void *context, _unused_ struct MHD_Connection *connection, void **data,
                  enum MHD_RequestTerminationCode code)
{
        struct exchange *exchange = *data;

        if (!exchange)
                return;
        /* An error in the middle of the headers is taken to mean that they have used up libmicrohttpd's
         * memory. It then cannot even send its own refusal. */
        if (code == MHD_REQUEST_TERMINATED_WITH_ERROR && exchange->stage == EXCHANGE_READING_HEADERS)
                refuse_size(exchange, OVERSIZE_HEADERS);
        exchange_free(exchange);
        *data = NULL;
}

static void answer_stopping(struct exchange *exchange)
{
        server_problem(&exchange->request, 503, "stopping", "dlock-web stops. Send the request again.");
}

static void run_route(struct exchange *exchange)
{
        const struct peer *peer = exchange->peer;
        const struct dispatch_facts facts = {
                .has_valid_url = exchange->has_valid_url,
                .is_from_other_host = peer->kind == OWNER_REMOTE,
                .is_from_unix_socket = peer->address.ss_family == AF_UNIX,
                .is_above_limit = peer->is_spare,
        };

        if (peer->is_spare)
                close_after_answer(exchange);

        if (exchange->server->stops)
                answer_stopping(exchange);
        else
                dispatch_http_request(&exchange->request, &facts, exchange->server->routes);
}

/* Tells the route that its answer is no longer wanted. */
static void cancel_route(struct exchange *exchange)
{
        if (exchange->request.gone)
                exchange->request.gone(&exchange->request, exchange->request.context);
}

static void on_hangup(void *context, _unused_ uint32_t events)
{
        struct exchange *exchange = context;

        if (exchange->request.ignores_hangup)
                return;

        cancel_route(exchange);
        exchange->stage = EXCHANGE_DEAD;
        server_wake(exchange->server, exchange->connection);
}

void exchange_stop_waiting(struct exchange *exchange)
{
        if (exchange->stage != EXCHANGE_SLEEPING)
                return;

        cancel_route(exchange);
        answer_stopping(exchange);
}

/* --- The steps of exchange_continue(). MHD_NO closes the connection. --- */

static enum MHD_Result take_headers(struct exchange *exchange, const char *method)
{
        const char *length = server_header(&exchange->request, "Content-Length");
        const bool is_chunked = server_header(&exchange->request, "Transfer-Encoding") != NULL;
        uint64_t body_size = is_chunked ? WEB_BODY_BYTES_MAX : 0; /* a chunked body does not announce its size */

        if (oversize_is_in_headers(exchange->connection)) {
                refuse_size(exchange, OVERSIZE_HEADERS);
                return MHD_NO;
        }
        if (length && (!parse_u64(length, &body_size) || body_size > WEB_BODY_BYTES_MAX)) {
                refuse_size(exchange, OVERSIZE_BODY);
                return MHD_NO;
        }

        exchange->is_head = strcmp(method, "HEAD") == 0;
        exchange->request.method = exchange->is_head ? "GET" : method;
        exchange->body = alloc_zeroed(1, (size_t)body_size + 1);
        exchange->body_size_max = (size_t)body_size;
        exchange->request.body = exchange->body;
        exchange->stage = EXCHANGE_READING_BODY;
        return MHD_YES;
}

static enum MHD_Result take_part_of_body(struct exchange *exchange, const char *data, size_t *size)
{
        if (*size > exchange->body_size_max - exchange->request.body_size) {
                refuse_size(exchange, OVERSIZE_BODY);
                return MHD_NO;
        }

        memcpy(exchange->body + exchange->request.body_size, data, *size);
        exchange->request.body_size += *size;
        *size = 0; /* tells MHD that nothing is left of this part */
        return MHD_YES;
}

static enum MHD_Result respond_or_sleep(struct exchange *exchange)
{
        if (exchange->response) {
                headers_apply(&exchange->headers, exchange->response);
                return MHD_queue_response(exchange->connection, exchange->status, exchange->response);
        }

        exchange->stage = EXCHANGE_SLEEPING;
        server_sleep(exchange->server, exchange->connection, on_hangup, exchange);
        return MHD_YES;
}

enum MHD_Result exchange_continue(_unused_ void *context, _unused_ struct MHD_Connection *connection,
                                  _unused_ const char *url, const char *method, _unused_ const char *version,
                                  const char *data, size_t *data_size, void **exchange_data)
{
        struct exchange *exchange = *exchange_data;

        if (exchange->stage == EXCHANGE_DEAD)
                return MHD_NO;
        if (exchange->stage == EXCHANGE_READING_HEADERS)
                return take_headers(exchange, method);
        if (*data_size > 0)
                return take_part_of_body(exchange, data, data_size);

        /* A call without data says that the request is complete. */
        if (exchange->stage == EXCHANGE_READING_BODY) {
                exchange->stage = EXCHANGE_HANDLED;
                run_route(exchange);
        }
        return respond_or_sleep(exchange);
}
