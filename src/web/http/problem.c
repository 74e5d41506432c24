/* problem.c - the answers of server.h that are JSON, among them all errors. */
#include <json-c/json.h>
#include <stdio.h>

#include "base/diag.h"
#include "gateway/health.h"
#include "gateway/limit.h"
#include "report/json.h"
#include "web/http/server_internal.h"

static void answer_object(struct server_request *request, unsigned status, const char *type, struct json_object *object)
{
        size_t size;
        const char *text = json_object_to_json_string_length(
                object, JSON_C_TO_STRING_PLAIN | JSON_C_TO_STRING_NOSLASHESCAPE, &size);

        server_answer(request, status, type, text, size);
        (void)json_object_put(object);
}

void server_json(struct server_request *request, unsigned status, struct json_object *object)
{
        answer_object(request, status, "application/json", object);
}

/* The cause of a refusal whose handler names none. Status 500 and 503 then mean a failure, which is no refusal. */
static int cause_of_status(unsigned status)
{
        if (status >= 500)
                return DLOCK_CAUSE_NONE;
        if (status == 403)
                return DLOCK_CAUSE_PERMISSION;
        if (status == 404)
                return DLOCK_CAUSE_NOT_FOUND;
        return DLOCK_CAUSE_INVALID;
}

void server_problem_with(struct server_request *request, unsigned status, const char *kind, const char *detail,
                         struct json_object *fields)
{
        char type[64];

        if (!json_object_object_get(fields, "cause")) {
                JSON_ADD(fields, JSON_BOOL("temporary", status == 503));
                tool_json_cause(fields, cause_of_status(status));
        }

        (void)snprintf(type, sizeof(type), "urn:dlock:problem:%s", kind);
        JSON_ADD(fields, JSON_STRING("type", type), JSON_STRING("title", MHD_get_reason_phrase_for(status)),
                 JSON_NUMBER("status", status), JSON_STRING("detail", detail));
        answer_object(request, status, "application/problem+json", fields);
}

void server_problem(struct server_request *request, unsigned status, const char *kind, const char *detail)
{
        server_problem_with(request, status, kind, detail, json_object_new_object());
}

void server_log_limit(const char *detail)
{
        if (gateway_may_log(detail))
                diag_warning("refused a request: %s See LIMITS in dlock-web(8).", detail);
}

void server_refuse_busy(struct server_request *request, const char *detail)
{
        struct json_object *fields = json_object_new_object();

        tool_json_cause(fields, DLOCK_CAUSE_LIMIT);
        server_log_limit(detail);
        gateway_note_refusal();
        server_set_header(request, "Retry-After", "1");
        server_problem_with(request, 503, "busy", detail, fields);
}
