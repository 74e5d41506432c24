/* value.h - a named value with a kind and a range: an ini key, an option, or a field of a JSON body.
 *
 * A table of such rows describes the members of one struct, the target. For example:
 *
 *     { .name = "ttl", .kind = VALUE_DURATION, VALUE_IN(struct options, ttl_ms), .min = 1000, .max = 60000 }
 *
 * With this row, value_parse() takes "30s", and sets ttl_ms to 30000. It refuses "2h". The owner of the table then
 * words a message, for which value_describe() supplies "a duration from 1s to 60s". */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The member of a number, a duration or a word is a bool, or an integer of 32 or 64 bits. */
enum value_kind {
        VALUE_OWN,      /* only parse reads it */
        VALUE_LIST,     /* the owner splits it, and parse reads each item */
        VALUE_FLAG,     /* a bool: yes or no */
        VALUE_NUMBER,   /* from min to max */
        VALUE_DURATION, /* from min to max milliseconds */
        VALUE_WORD,     /* one of words, in any case. The member gets min plus its index */
        VALUE_TEXT,     /* from min to max bytes, copied into an array with space for the zero */
        VALUE_POINTER,  /* a const char *, which points to the text itself */
};

struct value {
        const char *name; /* NULL ends a table */
        enum value_kind kind;
        size_t offset, size; /* of the member: VALUE_IN */
        uint64_t min, max;
        const char *expected;     /* the accepted values, for people. Flags, texts and ranges need none */
        const char *const *words; /* ends with NULL */
        bool (*parse)(const char *text, void *target); /* if set, value_parse calls it instead */
        const char *section;                           /* of an ini key */
};

#define VALUE_IN(type, member) .offset = offsetof(type, member), .size = sizeof(((type *)NULL)->member)
#define VALUE_EXPECTED_BYTES 256

/* Both set the member. They return false if the value is not accepted. */
bool value_parse(const struct value *value, const char *text, void *target);
bool value_set(const struct value *value, uint64_t number, void *target);
/* Writes a flag, number, duration, word or text as value_parse reads it. */
void value_format(const struct value *value, const void *target, char *text, size_t size);
/* Returns the end of the sentence "expected ...", which may be in buffer. */
const char *value_describe(const struct value *value, char buffer[VALUE_EXPECTED_BYTES]);
