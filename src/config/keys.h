/* keys.h - the table of keys and the kinds of their values: text to struct config and back.
 *
 * Reads no file and knows nothing of other keys' values. */
#pragma once

#include "base/value.h"
#include "config/config.h"

/* A value as text, with everything escaped and written out. */
#define CONFIG_VALUE_BYTES 12288
#define CONFIG_KEYS_MAX 20
#define CONFIG_WRONG_BYTES 224

struct config_key;

/* Reads and writes a value that base/value.h does not know. */
struct config_kind {
        /* False: wrong has the part of text that is wrong and, if that is not plain from expected, why: "PART: " or "PART: WHY; ". */
        bool (*parse)(const struct config_key *key, const char *text, struct config *config, char wrong[CONFIG_WRONG_BYTES]);
        /* NULL: value_format writes it. */
        void (*format)(const struct config_key *key, const struct config *config, char text[CONFIG_VALUE_BYTES]);
};

struct config_key {
        struct value value;                  /* in struct config */
        const char *meaning;
        const char *defaults[2];             /* by enum config_role; NULL: that role has no such key */
        const struct config_kind *kind;      /* NULL: value.kind says all */
        uint16_t port;                       /* of an address that names none */
        bool numeric;                        /* an address to listen on */
        bool expands;                        /* %i and %% */
        bool needs_restart;
};

/* All rows, sections together, in the order of the shipped files. */
extern const struct config_key config_keys[];
extern const size_t config_keys_count;

/* Sections and keys are found in any letter case. NULL: the role has no such section, or key in it. */
const struct config_key *config_key_find(enum config_role role, const char *section, const char *name);

/* Expands and parses text into config, whose role and instance are set. False: problem says what is wrong and what is expected, and config is
 * as it was. */
bool config_key_apply(const struct config_key *key, const char *text, struct config *config, char problem[512]);
/* The value in force, as config_key_apply takes it. */
void config_key_format(const struct config_key *key, const struct config *config, char text[CONFIG_VALUE_BYTES]);

/* Replaces %i and %%. NULL, or "expected ...". */
const char *config_expand(enum config_role role, unsigned instance, const char *text, char *expanded, size_t capacity);
