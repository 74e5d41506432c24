/* table.h - rows with a title line for people, as wide as their terminal. */
#pragma once

#include <stdbool.h>
#include <stddef.h>

#define TABLE_COLUMNS_MAX 9
#define TABLE_SPARE_MAX 5

struct table_cell {
        char *text;
        bool is_bad, is_vital;
};

/* whole, state, prose and spare are numbers of columns, and say what happens to them on a narrow terminal. Columns
 * are numbered from 1, so that 0 means none. */
struct table {
        const char *const *titles;  /* the last one is NULL */
        struct table_cell *cells;   /* row by row */
        size_t count, capacity;     /* of cells */
        int whole;                  /* this column is never cut, for example because half of a time is useless */
        int state;                  /* a second column that is never cut */
        int prose;                  /* the column of "notes": free text, which is cut first */
        int vital_width;            /* the width of the widest note that table_mark_vital has marked */
        int spare[TABLE_SPARE_MAX]; /* these columns are left out, in this order, before any other text is cut */
        int extra_gap;              /* spaces between columns, beyond the usual two */
};

/* Returns the width of the terminal, or 0 if standard output is none. */
int table_terminal_columns(void);
/* The same for its height. */
int table_terminal_lines(void);
/* Returns the text, or "-" if it is empty. */
const char *table_or_dash(const char *text);
/* Adds a row, with a text for each title. Copies the texts. */
void table_add(struct table *table, const char *const texts[]);
/* Shows this column of the last row in the colour of bad states. */
void table_mark_bad(struct table *table, int column);
/* The note of the last row is never cut or left out. If it does not fit, the first spare column gives way.
 * If that is not enough, the note follows below its row. The table must have a prose and a spare column. */
void table_mark_vital(struct table *table);
/* Prints all rows and frees them. A line must fit into that many columns; 0: it may have any width. */
void table_print(struct table *table, int columns);
/* Prints a text for a terminal. It continues on indented lines if it is wider than that, or than 80 columns. */
void table_print_wrapped(const char *text);
