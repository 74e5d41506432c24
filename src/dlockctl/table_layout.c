/* table_layout.c - narrows the columns of a table. table_layout_fit(), at the end, has the steps. */
#include "table_layout.h"

#include "base/cleanup.h"

/* The notes are cut to this width before a column is left out. */
#define NARROWEST_NOTE 12
#define NO_COLUMN 0

/* These two take the number of a column, from 1. NO_COLUMN always has the width 0. */
static int get_width(const struct table_layout *layout, int column)
{
        return column == NO_COLUMN ? 0 : layout->widths[column - 1];
}

static void set_width(struct table_layout *layout, int column, int width)
{
        if (column != NO_COLUMN)
                layout->widths[column - 1] = width;
}

/* Returns the width that the columns leave free in a line. It is negative if they do not fit. */
static int free_width(const struct table_layout *layout)
{
        int left = layout->line_width + layout->gap; /* no gap follows the last column */

        for (size_t i = 0; i < layout->count; i++)
                if (layout->widths[i] > 0)
                        left -= layout->widths[i] + layout->gap;

        return left;
}

/* Leaves out all spare columns, and then takes back each that fits, beginning with the most important one. */
static void leave_out_spare_columns(const struct table *table, struct table_layout *layout)
{
        const struct table_layout before = *layout;

        for (int i = 0; i < TABLE_SPARE_MAX; i++)
                set_width(layout, table->spare[i], 0);

        for (int i = TABLE_SPARE_MAX - 1; i >= 0; i--) {
                const int width = get_width(&before, table->spare[i]);

                if (layout->gap + width <= free_width(layout))
                        set_width(layout, table->spare[i], width);
        }
}

/* If a vital note does not fit, the least important column is given up for it. */
static void make_room_for_vital_notes(const struct table *table, struct table_layout *layout)
{
        const int missing = table->vital_width - get_width(layout, table->prose);

        if (missing > 0 && missing > free_width(layout))
                set_width(layout, table->spare[0], 0);
}

/* Returns the widest column that may be cut, or NO_COLUMN. */
static int find_column_to_cut(const struct table *table, const struct table_layout *layout)
{
        int widest = NO_COLUMN;

        for (int column = 1; column <= (int)layout->count; column++) {
                const int width = get_width(layout, column);

                if (column == table->whole || column == table->state || width <= TABLE_NARROWEST)
                        continue;
                if (width > get_width(layout, widest))
                        widest = column;
        }

        return widest;
}

/* The widest column gives way first, so short columns stay whole. */
static void cut_columns(const struct table *table, struct table_layout *layout)
{
        while (free_width(layout) < 0) {
                const int column = find_column_to_cut(table, layout);

                if (column == NO_COLUMN)
                        return;
                set_width(layout, column, get_width(layout, column) - 1);
        }
}

static void give_rest_to_notes(const struct table *table, struct table_layout *layout, int wanted_width)
{
        const int width = get_width(layout, table->prose);
        const int rest = free_width(layout);

        /* Notes that were left out stay so. */
        if (width > 0 && rest > 0)
                set_width(layout, table->prose, MIN(width + rest, wanted_width));
}

struct table_layout table_layout_fit(const struct table *table, const struct table_layout *wanted)
{
        const int note_width = get_width(wanted, table->prose);
        struct table_layout layout = *wanted;

        set_width(&layout, table->prose, MIN(note_width, NARROWEST_NOTE));
        leave_out_spare_columns(table, &layout);
        make_room_for_vital_notes(table, &layout);
        cut_columns(table, &layout);
        give_rest_to_notes(table, &layout, note_width);

        return layout;
}
