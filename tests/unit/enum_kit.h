/* enum_kit.h - reads the values of an enum from its header, so that a test can look for each of them in a table. */
#pragma once

#include <stdio.h>
#include <string.h>

#include "unit/suite.h"

#define ENUM_VALUES_MAX 256

struct enum_value {
        char name[64];
        unsigned number;
};

/* Each value must begin a line, as "NAME = NUMBER". path is relative to the top of the tree. Returns the count. */
static inline size_t enum_read(const char *path, const char *start, struct enum_value ret_values[ENUM_VALUES_MAX])
{
        FILE *file = fopen(path, "re");
        char line[512], digits[8];
        size_t count = 0;

        ck_assert_msg(file, "cannot open %s", path);
        while (fgets(line, sizeof(line), file) && !strstr(line, start))
                ;
        while (fgets(line, sizeof(line), file) && line[0] != '}') {
                int found = sscanf(line, " %63[A-Z0-9_] = %7[0-9]", ret_values[count].name, digits);

                ck_assert_msg(found != 1 || !strchr(ret_values[count].name, '_'), "%s: %s has no number", path,
                              ret_values[count].name);
                if (found == 2)
                        ret_values[count++].number = (unsigned)strtoul(digits, NULL, 10);
        }
        (void)fclose(file);
        ck_assert_msg(count > 0, "%s has no %s", path, start);
        return count;
}
