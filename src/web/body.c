#include "web/body.h"

#include <inttypes.h>
#include <json-c/json.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/name.h"
#include "dlock.h"

#define DEPTH_MAX 8
/* Up to here, a double is exact. */
#define EXACT_MAX 0x1p53

static void put_object(struct json_object **object)
{
        (void)json_object_put(*object);
}

/* NULL: it is no JSON object. ret_error says what is wrong with the text. */
static struct json_object *parse(const char *text, size_t size, int flags, enum json_tokener_error *ret_error)
{
        struct json_tokener *tokener = json_tokener_new_ex(DEPTH_MAX);
        struct json_object *object;

        if (!tokener)
                abort();
        json_tokener_set_flags(tokener, flags | JSON_TOKENER_VALIDATE_UTF8);
        object = json_tokener_parse_ex(tokener, text, (int)size + 1);        /* with the zero: nothing follows */
        *ret_error = json_tokener_get_error(tokener);
        json_tokener_free(tokener);
        if (json_object_is_type(object, json_type_object))
                return object;
        (void)json_object_put(object);
        return NULL;
}

/* 30000.0 and 3e4 are whole numbers, too. */
static bool is_whole(struct json_object *value)
{
        double number = json_object_get_double(value);

        if (!json_object_is_type(value, json_type_double))
                return json_object_is_type(value, json_type_int);
        return number >= 0 && number <= EXACT_MAX && (double)(uint64_t)number == number;
}

static bool read_number(struct json_object *value, uint64_t min, uint64_t max, uint64_t *ret_number)
{
        if (!is_whole(value) || json_object_get_int64(value) < 0)
                return false;
        *ret_number = json_object_get_uint64(value);
        return *ret_number >= min && *ret_number <= max;
}

static bool read_text(struct json_object *value, size_t max, char *text)
{
        size_t size = (size_t)json_object_get_string_len(value);
        const char *from = json_object_get_string(value);

        if (!json_object_is_type(value, json_type_string) || size > max || strlen(from) != size || !name_is_clean_utf8(from, size))
                return false;
        memcpy(text, from, size + 1);
        return true;
}

static bool read_slots(struct json_object *value, uint32_t *slots)
{
        uint64_t number;

        if (json_object_is_type(value, json_type_string) && strcmp(json_object_get_string(value), "shared") == 0)
                *slots = DLOCK_SHARED;
        else if (read_number(value, 1, DLOCK_SLOTS_MAX, &number))
                *slots = (uint32_t)number;
        else
                return false;
        return true;
}

bool body_has_name(const struct body_names *names, const char *name)
{
        for (size_t i = 0; i < names->count; i++)
                if (strcmp(names->names[i], name) == 0)
                        return true;
        return false;
}

static bool read_names(struct json_object *value, struct body_names *names)
{
        if (!json_object_is_type(value, json_type_array) || json_object_array_length(value) > DLOCK_LOCKS_MAX - names->count)
                return false;
        for (size_t i = 0; i < json_object_array_length(value); i++) {
                char *name = names->names[names->count];

                if (!read_text(json_object_array_get_idx(value, i), DLOCK_NAME_MAX, name) || !*name || body_has_name(names, name))
                        return false;
                names->count++;
        }
        return true;
}

/* False: detail says what is expected. */
static bool read_field(const struct body_field *field, struct json_object *value, char detail[160])
{
        switch (field->kind) {
        case BODY_NUMBER:
                (void)snprintf(detail, 160, "%s must be a number from %" PRIu64 " to %" PRIu64 ".", field->name, field->min, field->max);
                return read_number(value, field->min, field->max, field->place);
        case BODY_TEXT:
                (void)snprintf(detail, 160, "%s must be a text of up to %" PRIu64 " bytes without control characters.", field->name, field->max);
                return read_text(value, field->max, field->place);
        case BODY_SLOTS:
                (void)snprintf(detail, 160, "%s must be a number from 1 to %d, or \"shared\".", field->name, DLOCK_SLOTS_MAX);
                return read_slots(value, field->place);
        case BODY_NAMES:
                (void)snprintf(detail, 160, "%s must be a list of up to %d other locks, each named once with 1 to %d bytes.",
                               field->name, DLOCK_LOCKS_MAX - 1, DLOCK_NAME_MAX);
                return read_names(value, field->place);
        }
        abort();
}

static bool read_member(const struct body_field *fields, const char *name, struct json_object *value, char detail[160])
{
        for (const struct body_field *field = fields; field->name; field++)
                if (strcmp(field->name, name) == 0)
                        return read_field(field, value, detail);
        (void)snprintf(detail, 160, "This request has no field %s.", strlen(name) <= 60 && name_is_clean_utf8(name, strlen(name)) ? name : "with such a name");
        return false;
}

/* False: the request is answered. */
static bool read_members(struct server_request *request, const struct body_field *fields, struct json_object *object)
{
        char detail[160];

        json_object_object_foreach(object, name, value) {
                if (!read_member(fields, name, value, detail)) {
                        server_problem(request, 400, "bad-field", detail);
                        return false;
                }
        }
        return true;
}

bool body_read(struct server_request *request, const struct body_field *fields)
{
        enum json_tokener_error error = json_tokener_success;
        _cleanup_(put_object) struct json_object *object =
                request->body_size > 0 ? parse(request->body, request->body_size, JSON_TOKENER_STRICT, &error) : json_object_new_object();
        _cleanup_(put_object) struct json_object *lenient = NULL;

        if (object)
                return read_members(request, fields, object);
        /* From json-c 0.18 on, a number above 2^64 is an error of the text. Read leniently, the text shows which field has it. */
        if (error == json_tokener_error_parse_number)
                lenient = parse(request->body, request->body_size, 0, &error);
        if (!lenient || read_members(request, fields, lenient))
                server_problem(request, 400, "bad-json", "The body must be a JSON object.");
        return false;
}
