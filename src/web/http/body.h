/* body.h - the JSON object in the body of a request, read strictly. */
#pragma once

#include <json-c/json.h>

#include "base/cleanup.h"
#include "base/value.h"
#include "web/http/server.h"

static inline void cleanup_json(struct json_object **object)
{
        (void)json_object_put(*object);
}
#define _cleanup_json_ _cleanup_(cleanup_json)

/* Reads the fields of the query, and then those of the object, into target. An unknown key is wrong in both.
 * A member keeps its value if its field is absent or null. An empty body is an empty object.
 * A VALUE_NUMBER takes a JSON number, and also a string if it has parse. A VALUE_LIST takes an array of strings.
 * A VALUE_FLAG takes true or false. No string may have control characters.
 * False: the body is wrong, and the request is answered. */
bool body_read(struct server_request *request, const struct value *fields, void *target);
/* For requests that change nothing. Reads only the query, takes the first value of each key, and ignores unknown keys.
 * False: a value is wrong, and the request is answered. */
bool query_read(struct server_request *request, const struct value *fields, void *target);
