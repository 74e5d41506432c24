/* body.h - the JSON object in the body of a request, read strictly. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "dlock.h"
#include "web/server.h"

enum body_kind {
        BODY_NUMBER,                         /* uint64_t, from min to max */
        BODY_TEXT,                           /* char[max + 1]: up to max bytes without control characters */
        BODY_SLOTS,                          /* uint32_t: 1 to DLOCK_SLOTS_MAX, or "shared" */
        BODY_NAMES,                          /* struct body_names: a list of lock names, which are added */
};

struct body_names {
        size_t count;
        char names[DLOCK_LOCKS_MAX][DLOCK_NAME_MAX + 2];        /* a name from a path may be too long */
};

struct body_field {
        const char *name;
        enum body_kind kind;
        void *place;                         /* keeps its value if the body does not have the field */
        uint64_t min, max;
};

bool body_has_name(const struct body_names *names, const char *name);
/* fields end with one without a name. False: the body is something else, and the request is answered. An empty body is an empty object. */
bool body_read(struct server_request *request, const struct body_field *fields);
