/* table.h - rows with a title line for people, as wide as their terminal. */
#pragma once

#include <stddef.h>

#define TABLE_COLUMNS_MAX 8

struct table {
        const char *const *titles; /* the last one is NULL */
        char **texts;              /* row by row */
        size_t count, capacity;    /* of texts */
        int whole;     /* the column with this number, from 1, is never cut: a part of a time tells nothing */
        int extra_gap; /* spaces between columns, beyond the usual two */
};

/* Returns the width of the terminal, or 0 if standard output is none. */
int table_terminal_columns(void);
/* Adds a row, with a text for each title. Copies the texts. */
void table_add(struct table *table, const char *const texts[]);
/* Prints all rows and frees them. Cuts the widest columns until a line fits into that many columns; 0: cuts nothing. */
void table_print(struct table *table, int columns);
