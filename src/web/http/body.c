/* body.c - reads the fields of a request into a struct, from its JSON body or its query.
 *
 * A table of struct value describes the fields: the name, the kind, the limits, and the place in the struct "target".
 * value_set() and value_parse() check a number or a text against such a row, store it, and return false if it is
 * invalid. Each function here that takes the request has answered it with status 400 when it returns false. */
#include "web/http/body.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/name.h"
#include "base/parse.h"
#include "web/http/url.h"

#define DEPTH_MAX 8
/* Up to here, a double is exact. */
#define EXACT_MAX 0x1p53

/* --- JSON --- */

/* Returns a new object, or NULL if the text is no JSON object. *ret_error is always set. */
static struct json_object *parse(const char *text, size_t size, int flags, enum json_tokener_error *ret_error)
{
        struct json_tokener *tokener = json_tokener_new_ex(DEPTH_MAX);

        if (!tokener)
                abort();
        json_tokener_set_flags(tokener, flags | JSON_TOKENER_VALIDATE_UTF8);
        /* The size includes the final zero, which tells the parser that nothing follows. */
        struct json_object *object = json_tokener_parse_ex(tokener, text, (int)size + 1);
        *ret_error = json_tokener_get_error(tokener);
        json_tokener_free(tokener);
        if (json_object_is_type(object, json_type_object))
                return object;
        (void)json_object_put(object);
        return NULL;
}

/* 30000.0 and 3e4 are whole numbers, too. */
static bool is_whole_number(struct json_object *value)
{
        double number = json_object_get_double(value);

        if (!json_object_is_type(value, json_type_double))
                return json_object_is_type(value, json_type_int);
        return number >= 0 && number <= EXACT_MAX && (double)(uint64_t)number == number;
}

static bool read_text(const struct value *field, struct json_object *value, void *target)
{
        if (!json_object_is_type(value, json_type_string))
                return false;

        const char *text = json_object_get_string(value);
        const size_t size = (size_t)json_object_get_string_len(value);
        const bool has_zero_byte = strlen(text) != size;

        if (has_zero_byte || !name_is_clean_utf8(text, size))
                return false;

        return value_parse(field, text, target);
}

static bool read_number(const struct value *field, struct json_object *value, void *target)
{
        return json_object_get_int64(value) >= 0 && value_set(field, json_object_get_uint64(value), target);
}

static bool read_list(const struct value *field, struct json_object *value, void *target)
{
        if (!json_object_is_type(value, json_type_array))
                return false;

        for (size_t i = 0; i < json_object_array_length(value); i++)
                if (!read_text(field, json_object_array_get_idx(value, i), target))
                        return false;

        return true;
}

static bool read_field(const struct value *field, struct json_object *value, void *target)
{
        if (field->kind == VALUE_LIST)
                return read_list(field, value, target);
        if (field->kind == VALUE_NUMBER && is_whole_number(value))
                return read_number(field, value, target);
        if (field->kind == VALUE_FLAG && json_object_is_type(value, json_type_boolean))
                return value_parse(field, json_object_get_boolean(value) ? "yes" : "no", target);

        /* A number with a parser of its own may also be a word, as in "slots": "shared". */
        if (field->kind == VALUE_TEXT || field->kind == VALUE_WORD || field->parse)
                return read_text(field, value, target);

        return false;
}

/* --- requests --- */

static const struct value *find_field(const struct value *fields, const char *name)
{
        for (; fields->name; fields++)
                if (strcmp(fields->name, name) == 0)
                        return fields;
        return NULL;
}

static bool refuse_value(struct server_request *request, const char *kind, const struct value *field)
{
        char expected[VALUE_EXPECTED_BYTES], detail[2 * VALUE_EXPECTED_BYTES];

        (void)snprintf(detail, sizeof(detail), "%s must be %s%s.", field->name, value_describe(field, expected),
                       field->kind == VALUE_TEXT ? " without control characters" : "");
        server_problem(request, 400, kind, detail);
        return false;
}

/* The answer repeats the name only if that is short and harmless. */
static bool refuse_name(struct server_request *request, const char *name)
{
        bool is_plain = strlen(name) <= 60 && name_is_clean_utf8(name, strlen(name));
        char detail[128];

        (void)snprintf(detail, sizeof(detail), "This request has no field %s.", is_plain ? name : "with such a name");
        server_problem(request, 400, "bad-field", detail);
        return false;
}

/* A field with the value null counts as absent. */
static bool read_fields_in_body(struct server_request *request, const struct value *fields, struct json_object *object,
                                void *target)
{
        json_object_object_foreach(object, name, value)
        {
                const struct value *field = find_field(fields, name);

                if (!field)
                        return refuse_name(request, name);
                if (value && !read_field(field, value, target))
                        return refuse_value(request, "bad-field", field);
        }
        return true;
}

static bool read_query_value(const struct value *field, const char *text, void *target)
{
        uint64_t number;

        if (field->kind == VALUE_NUMBER && parse_u64(text, &number))
                return value_set(field, number, target);
        return value_parse(field, text, target);
}

/* Skips the fields that the body has. An unknown key is refused: "?ttl=600000" must not get the default of ttl_ms. */
static bool read_fields_in_query(struct server_request *request, const struct value *fields, struct json_object *body,
                                 void *target)
{
        const struct url *url = server_url(request);

        for (size_t i = 0; i < url->count; i++) {
                const struct value *field = find_field(fields, url->values[i].key);

                if (!field)
                        return refuse_name(request, url->values[i].key);
                if (json_object_object_get(body, field->name))
                        continue;
                if (!read_query_value(field, url->values[i].value, target))
                        return refuse_value(request, "bad-field", field);
        }
        return true;
}

bool query_read(struct server_request *request, const struct value *fields, void *target)
{
        for (const struct value *field = fields; field->name; field++) {
                const char *text = server_query(request, field->name);

                if (text && !value_parse(field, text, target))
                        return refuse_value(request, "bad-query", field);
        }
        return true;
}

static bool refuse_body(struct server_request *request)
{
        server_problem(request, 400, "bad-json", "The body must be a JSON object.");
        return false;
}

/* From json-c 0.18 on, a number above 2^64 makes the strict parser refuse the whole body. The body is then parsed again
 * leniently, only so that the refusal can name the field. */
static bool refuse_bad_number(struct server_request *request, const struct value *fields, void *target)
{
        enum json_tokener_error ignored;
        _cleanup_json_ struct json_object *lenient = parse(request->body, request->body_size, /* flags= */ 0, &ignored);

        if (lenient && !read_fields_in_body(request, fields, lenient, target))
                return false;

        return refuse_body(request);
}

bool body_read(struct server_request *request, const struct value *fields, void *target)
{
        enum json_tokener_error error = json_tokener_success;
        _cleanup_json_ struct json_object *object = NULL;

        if (request->body_size == 0)
                object = json_object_new_object();
        else
                object = parse(request->body, request->body_size, JSON_TOKENER_STRICT, &error);

        if (!object && error == json_tokener_error_parse_number)
                return refuse_bad_number(request, fields, target);
        if (!object)
                return refuse_body(request);

        return read_fields_in_query(request, fields, object, target) &&
               read_fields_in_body(request, fields, object, target);
}
