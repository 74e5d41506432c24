/* dispatch.c - first the checks that all routes share, and then the search for the route.
 *
 * server_problem() and server_refuse_busy() answer a request with an error. */
#include "web/http/dispatch.h"

#include <string.h>
#include <strings.h>

#include "base/text.h"
#include "web/http/guard.h"
#include "web/http/server_internal.h"

/* Enough for all methods of a path. */
#define ALLOWED_BYTES 128

/* The server has turned HEAD into GET. */
static bool has_method(const struct server_request *request, const char *method)
{
        return strcmp(request->method, method) == 0;
}

/* --- checks --- */

static bool may_other_hosts_read(const struct server_request *request)
{
        if (request->settings->allow_remote == WEB_REMOTE_HEALTH)
                return strcmp(request->path, "/health") == 0 || text_after(request->path, "/here/");
        return request->settings->allow_remote == WEB_REMOTE_YES;
}

/* Returns why the request seems to come from a foreign web page, or NULL. */
static const char *find_foreign_site(const struct server_request *request, const struct dispatch_facts *facts)
{
        const struct url *url = server_url(request);
        const struct guard_headers headers = {
                .method = request->method,
                .host = url->host ? url->host : server_header(request, "Host"),
                .origin = server_header(request, "Origin"),
                .fetch_site = server_header(request, "Sec-Fetch-Site"),
                .fetch_mode = server_header(request, "Sec-Fetch-Mode"),
                .is_local = facts->is_from_unix_socket,
        };

        return guard_refuses(&headers, request->settings);
}

/* Answers with an error, and returns false. */
static bool refuse(struct server_request *request, unsigned status, const char *kind, const char *detail)
{
        server_problem(request, status, kind, detail);
        return false;
}

/* Returns false if it has refused the request. */
static bool admit(struct server_request *request, const struct dispatch_facts *facts)
{
        const bool is_write = !has_method(request, "GET") && !has_method(request, "OPTIONS");
        const bool is_write_of_user = is_write && request->is_user;

        /* Even above the limit, a holder must be able to release its lock. */
        if (facts->is_above_limit && !is_write_of_user) {
                server_refuse_busy(request, "There are too many connections.");
                return false;
        }

        if (server_url(request)->has_too_many_values) {
                static const char detail[] = "The query has too many values.";

                server_log_limit(detail);
                return refuse(request, 400, "bad-address", detail);
        }

        if (!facts->has_valid_url)
                return refuse(request, 400, "bad-address",
                              "The path or query is not UTF-8 text, or has control characters.");

        if (facts->is_from_other_host && !may_other_hosts_read(request))
                return refuse(request, 403, "other-host",
                              "Other hosts may not read here: see allow_remote in /etc/dlock/web.ini.");

        const char *foreign_site = find_foreign_site(request, facts);
        if (foreign_site)
                return refuse(request, 403, "other-site", foreign_site);

        if (memchr(request->body, 0, request->body_size))
                return refuse(request, 400, "bad-json", "The body has a zero byte.");

        if (is_write && !request->is_user)
                return refuse(request, 403, "nobody", "Only users of this host can change locks here.");

        return true;
}

/* A body must be declared as JSON. So must an empty POST, because a foreign web page can make a browser send a POST
 * without asking this server first, but not one with this type. */
static bool needs_json_type(const struct server_request *request)
{
        if (has_method(request, "GET"))
                return false;

        return request->body_size > 0 || has_method(request, "POST");
}

static bool has_json_type(const struct server_request *request)
{
        const char *type = server_header(request, "Content-Type");
        const size_t size = strlen("application/json");

        /* Parameters may follow the type, as in "application/json; charset=utf-8". */
        return type && strcspn(type, "; ") == size && strncasecmp(type, "application/json", size) == 0;
}

/* --- routes --- */

/* A route such as "/v1/locks/" needs a name behind its slash. Returns that name, "" for a route without names, or NULL
 * if the path does not match. */
static const char *match_path(const struct server_route *route, const char *path)
{
        const size_t size = strlen(route->path);
        const bool needs_name = size > 1 && route->path[size - 1] == '/';

        if (strncmp(path, route->path, size) != 0)
                return NULL;

        const char *name = path + size;
        const bool has_name = name[0] != '\0';

        return has_name == needs_name ? name : NULL;
}

static const struct server_route *find_route(const struct server_request *request, const struct server_route *routes)
{
        for (const struct server_route *route = routes; route->method; route++)
                if (has_method(request, route->method) && match_path(route, request->path))
                        return route;

        return NULL;
}

/* Writes the value of the header Allow. Returns false if no route has this path. */
static bool list_methods(const char *path, const struct server_route *routes, char allowed[ALLOWED_BYTES])
{
        allowed[0] = '\0';
        for (const struct server_route *route = routes; route->method; route++) {
                if (!match_path(route, path))
                        continue;

                text_add(allowed, ALLOWED_BYTES, "%s, ", route->method);
                if (strcmp(route->method, "GET") == 0)
                        text_add(allowed, ALLOWED_BYTES, "HEAD, ");
        }

        if (allowed[0] == '\0')
                return false;

        text_add(allowed, ALLOWED_BYTES, "OPTIONS");
        return true;
}

static void answer_without_route(struct server_request *request, const struct server_route *routes)
{
        char allowed[ALLOWED_BYTES];
        const bool is_known_path = list_methods(request->path, routes, allowed);
        const bool is_about_server = strcmp(request->path, "*") == 0;

        if (is_known_path)
                server_set_header(request, "Allow", allowed);

        if (has_method(request, "OPTIONS") && (is_known_path || is_about_server))
                server_answer(request, 204, "text/plain", "", 0);
        else if (is_known_path)
                server_problem(request, 405, "method", "This path does not have this method.");
        else
                server_problem(request, 404, "no-path",
                               "There is nothing at this path. /v1/openapi.json describes all paths.");
}

void dispatch_http_request(struct server_request *request, const struct dispatch_facts *facts,
                           const struct server_route *routes)
{
        if (!admit(request, facts))
                return;

        const struct server_route *route = find_route(request, routes);
        if (!route) {
                answer_without_route(request, routes);
                return;
        }

        if (needs_json_type(request) && !has_json_type(request)) {
                server_problem(request, 415, "not-json",
                               "The body must be JSON, with the header Content-Type: application/json.");
                return;
        }

        request->name = match_path(route, request->path);
        route->handle(request);
}
