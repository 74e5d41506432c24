/* rules.h - reads the text of DLOCK_OP_RULES: who may take which locks. */
#pragma once

#include <json-c/json.h>

#include "format/rule.h"

struct reported_rule {
        char name[LIMIT_LOCK_NAME_BYTES + 1];
        char who[LIMIT_RULE_BYTES + 1];
        char by[RULE_BY_BYTES + 1]; /* "": it is built in */
        uint64_t wall_ms;
};

/* Reads the first rule of *text, which may be NULL, and moves behind it. False: there is none, or it is malformed. */
bool rules_next(const char **text, struct reported_rule *ret_rule);

/* Each returns a new object: of one rule, and an array of all rules of a text. */
struct json_object *rules_json_one(const struct reported_rule *rule);
struct json_object *rules_json(const char *text);
/* The words of a rule, as an array. */
struct json_object *rules_json_who(const char *who);
