/* value.c - parses, formats and describes a setting. A struct value gives its kind, its range and its place. */
#include "base/value.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/parse.h"

bool value_set(const struct value *value, uint64_t number, void *target)
{
        void *member = (char *)target + value->offset;

        if (number < value->min || (value->kind != VALUE_WORD && number > value->max))
                return false;
        if (value->size == sizeof(bool))
                *(bool *)member = number;
        else if (value->size == sizeof(uint32_t))
                *(uint32_t *)member = (uint32_t)number;
        else
                *(uint64_t *)member = number;
        return true;
}

bool value_parse(const struct value *value, const char *text, void *target)
{
        void *member = (char *)target + value->offset;
        uint64_t number = 0;

        if (value->parse)
                return value->parse(text, target);
        switch (value->kind) {
        case VALUE_FLAG:
                return parse_bool(text, member);
        case VALUE_NUMBER:
                return parse_u64(text, &number) && value_set(value, number, target);
        case VALUE_DURATION:
                return parse_duration_ms(text, &number) && value_set(value, number, target);
        case VALUE_WORD:
                while (value->words[number] && strcasecmp(value->words[number], text) != 0)
                        number++;
                return value->words[number] && value_set(value, value->min + number, target);
        case VALUE_TEXT:
                return strlen(text) >= value->min && strlen(text) <= value->max &&
                       snprintf(member, value->size, "%s", text) >= 0;
        case VALUE_POINTER:
                *(const char **)member = text;
                return true;
        case VALUE_OWN:
        case VALUE_LIST:
                break;
        }
        return false;
}

static const char *format_number(const struct value *value, uint64_t number, char text[32])
{
        if (value->kind == VALUE_FLAG)
                return number ? "yes" : "no";
        if (value->kind == VALUE_WORD)
                return value->words[number - value->min];
        if (value->kind == VALUE_DURATION && number > 0 && number % 1000 == 0)
                (void)snprintf(text, 32, "%" PRIu64 "s", number / 1000);
        else
                (void)snprintf(text, 32, "%" PRIu64 "%s", number, value->kind == VALUE_DURATION ? "ms" : "");
        return text;
}

static uint64_t get_number(const void *member, size_t size)
{
        if (size == sizeof(bool))
                return *(const bool *)member;
        return size == sizeof(uint32_t) ? *(const uint32_t *)member : *(const uint64_t *)member;
}

void value_format(const struct value *value, const void *target, char *text, size_t size)
{
        const char *member = (const char *)target + value->offset;
        char number[32];

        if (value->kind != VALUE_TEXT)
                member = format_number(value, get_number(member, value->size), number);
        (void)snprintf(text, size, "%s", member);
}

const char *value_describe(const struct value *value, char buffer[VALUE_EXPECTED_BYTES])
{
        char min[32], max[32];

        if (value->expected || value->kind == VALUE_FLAG)
                return value->expected ? value->expected : "yes or no";
        if (value->kind == VALUE_TEXT)
                (void)snprintf(buffer, VALUE_EXPECTED_BYTES, "a text of up to %" PRIu64 " bytes", value->max);
        else
                (void)snprintf(buffer, VALUE_EXPECTED_BYTES, "a %s from %s to %s",
                               value->kind == VALUE_DURATION ? "duration" : "number",
                               format_number(value, value->min, min), format_number(value, value->max, max));
        return buffer;
}
