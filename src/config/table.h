/* table.h - an ini file whose keys are a table of values. Sections and keys match in any letter case. */
#pragma once

#include "base/cleanup.h"
#include "base/value.h"
#include "config/reader.h"

struct ini_table {
        const struct value *keys; /* the keys of a section stand together */
        const char *before_last;  /* in a message that lists sections or keys: ", " or " or " */
        /* Gets each value of a known key. It refuses one with ini_refuse. */
        bool (*take)(void *user, unsigned line, const struct value *key, const char *text,
                     char problem[READER_ERROR_BYTES]);
        void *user;
};

/* As ini_read. An unknown section or key is refused with a list of the known ones. */
int ini_read_table(FILE *file, const char *path, struct ini_table table, char error[READER_ERROR_BYTES]);
/* Writes "what is wrong: expected ...", and returns false. */
bool ini_refuse(char problem[READER_ERROR_BYTES], const char *format, ...) _printf_(2, 3);
