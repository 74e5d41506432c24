/* table_layout.h - decides how wide each column of a table is on a narrow terminal. It prints nothing.
 *
 * A struct table gives some of its columns a role. It numbers them from 1, and has 0 for a role that no column has:
 *
 *   whole, state   are never cut
 *   prose          has "notes": free text, which is cut first
 *   spare[]        are left out if need be, in this order
 *
 * A "vital" note must be shown whole. table->vital_width is the width of the widest one. */
#pragma once

#include "table.h"

struct table_layout {
        int widths[TABLE_COLUMNS_MAX]; /* from index 0; a column of width 0 is left out */
        size_t count;
        int gap;        /* the spaces between two columns */
        int line_width; /* that the columns must fit into */
};

/* No text is cut to less than this. So a table can still be too wide for a very narrow terminal. */
#define TABLE_NARROWEST 8

/* In wanted, each column is as wide as its widest text. Returns the layout that fits its line_width. */
struct table_layout table_layout_fit(const struct table *table, const struct table_layout *wanted);
