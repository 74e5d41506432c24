#include "base/value.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/parse.h"

#define NUMBER_TEXT_BYTES 32

/* --- the member of the target --- */

static void *find_member(const struct value *value, void *target)
{
        return (char *)target + value->offset;
}

/* The size of a member tells its type. */
static void store_number(void *member, size_t size, uint64_t number)
{
        if (size == sizeof(bool))
                *(bool *)member = number != 0;
        else if (size == sizeof(uint32_t))
                *(uint32_t *)member = (uint32_t)number;
        else
                *(uint64_t *)member = number;
}

static uint64_t load_number(const void *member, size_t size)
{
        if (size == sizeof(bool))
                return *(const bool *)member;
        if (size == sizeof(uint32_t))
                return *(const uint32_t *)member;
        return *(const uint64_t *)member;
}

bool value_set(const struct value *value, uint64_t number, void *target)
{
        const bool has_max = value->kind != VALUE_WORD; /* a word is limited by its list */

        if (number < value->min || (has_max && number > value->max))
                return false;
        store_number(find_member(value, target), value->size, number);
        return true;
}

/* --- parsing --- */

static bool set_word(const struct value *value, const char *text, void *target)
{
        for (size_t i = 0; value->words[i]; i++)
                if (strcasecmp(value->words[i], text) == 0)
                        return value_set(value, value->min + i, target);
        return false;
}

static bool set_text(const struct value *value, const char *text, void *target)
{
        const size_t length = strlen(text);

        if (length < value->min || length > value->max)
                return false;
        (void)snprintf(find_member(value, target), value->size, "%s", text);
        return true;
}

bool value_parse(const struct value *value, const char *text, void *target)
{
        uint64_t number = 0;

        if (value->parse)
                return value->parse(text, target);
        switch (value->kind) {
        case VALUE_FLAG:
                return parse_bool(text, find_member(value, target));
        case VALUE_NUMBER:
                if (!parse_u64(text, &number))
                        return false;
                return value_set(value, number, target);
        case VALUE_DURATION:
                if (!parse_duration_ms(text, &number))
                        return false;
                return value_set(value, number, target);
        case VALUE_WORD:
                return set_word(value, text, target);
        case VALUE_TEXT:
                return set_text(value, text, target);
        case VALUE_POINTER:
                *(const char **)find_member(value, target) = text;
                return true;
        case VALUE_OWN:
        case VALUE_LIST:
                break; /* only value->parse can read these */
        }
        return false;
}

/* --- formatting --- */

/* Returns the buffer, or a constant text. */
static const char *format_number(const struct value *value, uint64_t number, char buffer[NUMBER_TEXT_BYTES])
{
        if (value->kind == VALUE_FLAG)
                return number != 0 ? "yes" : "no";
        if (value->kind == VALUE_WORD)
                return value->words[number - value->min];

        if (value->kind != VALUE_DURATION)
                (void)snprintf(buffer, NUMBER_TEXT_BYTES, "%" PRIu64, number);
        else if (number > 0 && number % 1000 == 0)
                (void)snprintf(buffer, NUMBER_TEXT_BYTES, "%" PRIu64 "s", number / 1000);
        else
                (void)snprintf(buffer, NUMBER_TEXT_BYTES, "%" PRIu64 "ms", number);
        return buffer;
}

void value_format(const struct value *value, const void *target, char *text, size_t size)
{
        const char *member = (const char *)target + value->offset;
        char buffer[NUMBER_TEXT_BYTES];

        if (value->kind == VALUE_TEXT)
                (void)snprintf(text, size, "%s", member);
        else
                (void)snprintf(text, size, "%s", format_number(value, load_number(member, value->size), buffer));
}

const char *value_describe(const struct value *value, char buffer[VALUE_EXPECTED_BYTES])
{
        if (value->expected)
                return value->expected;
        if (value->kind == VALUE_FLAG)
                return "yes or no";
        if (value->kind == VALUE_TEXT) {
                (void)snprintf(buffer, VALUE_EXPECTED_BYTES, "a text of up to %" PRIu64 " bytes", value->max);
                return buffer;
        }

        const char *noun = value->kind == VALUE_DURATION ? "duration" : "number";
        char min[NUMBER_TEXT_BYTES], max[NUMBER_TEXT_BYTES];

        (void)snprintf(buffer, VALUE_EXPECTED_BYTES, "a %s from %s to %s", noun, format_number(value, value->min, min),
                       format_number(value, value->max, max));
        return buffer;
}
