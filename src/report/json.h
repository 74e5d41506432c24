/* json.h - what the library reports, as JSON. dlock-web gives the same answers as dlockctl. */
#pragma once

#include <json-c/json.h>
#include <stdbool.h>
#include <stdint.h>

#include "report/members.h"

struct json_member {
        const char *name;
        struct json_object *value;
};

/* Makes an object, which owns the values: JSON_OBJECT(JSON_STRING("lock", name), { "rows", array }). */
#define JSON_OBJECT(...) JSON_ADD(json_object_new_object(), __VA_ARGS__)
/* Adds members to an object, and returns it. */
#define JSON_ADD(object, ...) tool_json_add(object, (const struct json_member[]){ __VA_ARGS__, { NULL, NULL } })
struct json_object *tool_json_add(struct json_object *object, const struct json_member *members);
#define JSON_STRING(name, text) ((struct json_member){ name, json_object_new_string(text) })
#define JSON_NUMBER(name, number) ((struct json_member){ name, json_object_new_uint64(number) })
#define JSON_BOOL(name, flag) ((struct json_member){ name, json_object_new_boolean(flag) })
/* These may be null: see the functions of the same names. */
#define JSON_TEXT(name, text) ((struct json_member){ name, tool_json_text(text) })
#define JSON_TOKEN(name, token) ((struct json_member){ name, tool_json_token(token) })
#define JSON_AGE(name, age_ms) ((struct json_member){ name, tool_json_age(age_ms) })

/* NULL or "" becomes null. */
struct json_object *tool_json_text(const char *text);
/* 0 becomes null: there is no token 0, nor a session, nor a time to live. */
struct json_object *tool_json_token(uint64_t token);
/* -1 becomes null. */
struct json_object *tool_json_age(int64_t age_ms);
/* The most holders, or "shared". A free lock has null. */
struct json_object *tool_json_slots(bool held, uint32_t slots);

/* Adds "cause" and "temporary". It adds nothing for DLOCK_CAUSE_NONE. */
void tool_json_cause(struct json_object *object, int cause);
/* Adds where a holder is, and whether its node says so. */
void tool_json_host(struct json_object *object, const char *host, int is_verified);
/* Adds what is known of a hold, and returns the object. */
struct json_object *tool_json_hold(struct json_object *object, const struct dlock_row *row);
/* Also adds the fields of its lock. */
struct json_object *tool_json_row(struct json_object *object, const struct dlock_row *row);

/* A name to show at once, and the id with which DLOCK_OP_USER_NAME may find a better one. host "": not known. */
struct json_object *tool_json_user(const char *principal, const char *host);
struct json_object *tool_json_waiter(const struct dlock_row *row);
struct json_object *tool_json_change(const struct dlock_change *change);
struct json_object *tool_json_member(const struct member *member);
/* The names of the members that do not answer, without guests. */
struct json_object *tool_json_missing(const struct members *members);
/* answer: a yes to DLOCK_OP_STATUS. members: may be &members_none. */
struct json_object *tool_json_status(const struct dlock_answer *answer, const struct members *members);
