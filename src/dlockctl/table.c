/* table.c - collects rows, and prints them in aligned columns.
 *
 * Each column begins as wide as its widest text. If the terminal is too narrow for that, narrow_columns takes these
 * steps. It shortens the column of notes (table->prose), leaves out optional columns (table->spare), and cuts the
 * widest of the others. The notes then get back the width that is still free.
 *
 * struct table numbers its columns from 1, but the arrays here begin at 0. */
#include "table.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "base/alloc.h"
#include "color.h"
#include "tool.h"

#define GAP 2
/* No column becomes narrower. */
#define NARROWEST 8
/* A note is cut to this width before a column is left out. */
#define NARROWEST_NOTE 12
#define TEXT_COLUMNS 80
#define ELLIPSIS "..."

int table_terminal_columns(void)
{
        struct winsize size;

        if (!isatty(STDOUT_FILENO))
                return 0;
        return ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_col > 0 ? size.ws_col : 80;
}

int table_terminal_lines(void)
{
        struct winsize size;

        if (!isatty(STDOUT_FILENO))
                return 0;
        return ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_row > 0 ? size.ws_row : 24;
}

/* Returns how many bytes of the text fit into that many columns. */
static size_t fit_text(const char *text, int free_columns)
{
        size_t bytes = 0;

        while (text[bytes]) {
                int width;
                size_t size = tool_measure_letter(text + bytes, &width);

                if (width > free_columns)
                        break;
                free_columns -= width;
                bytes += size;
        }
        return bytes;
}

static int width_of(const char *text)
{
        int columns = 0;

        for (int width; *text; columns += width)
                text += tool_measure_letter(text, &width);
        return columns;
}

void table_print_wrapped(const char *text)
{
        int width = MIN(table_terminal_columns(), TEXT_COLUMNS);

        for (int indent = 0; *text; indent = 2) {
                size_t bytes = fit_text(text, MAX(width - indent, NARROWEST));
                const char *space = text[bytes] ? memrchr(text + 1, ' ', bytes) : NULL;

                if (space)
                        bytes = (size_t)(space - text);
                tool_say("%*s%.*s", indent, "", (int)bytes, text);
                text += bytes + (space != NULL);
        }
}

/* Cuts the text to width. Returns the columns that it takes. */
static int print_cell(const struct table_cell *cell, int width)
{
        PHRASE_SCOPE;
        const char *text = cell->text;

        if (width_of(text) > width)
                text = phrase("%.*s" ELLIPSIS, (int)fit_text(text, width - (int)strlen(ELLIPSIS)), text);
        if (cell->is_bad)
                color_print_bad(text);
        else
                tool_print(stdout, text);
        return width_of(text);
}

static size_t column_count(const struct table *table)
{
        size_t count = 0;

        while (table->titles[count])
                count++;
        return count;
}

const char *table_or_dash(const char *text)
{
        return *text ? text : "-";
}

void table_add(struct table *table, const char *const texts[])
{
        size_t columns = column_count(table);

        ARRAY_RESERVE(table->cells, table->capacity, table->count + columns);
        for (size_t i = 0; i < columns; i++)
                table->cells[table->count++] = (struct table_cell){ .text = alloc_text(texts[i], strlen(texts[i])) };
}

void table_mark_bad(struct table *table, int column)
{
        size_t columns = column_count(table);

        assert(column > 0 && (size_t)column <= columns && table->count > 0);
        table->cells[table->count - columns + (size_t)column - 1].is_bad = true;
}

void table_mark_vital(struct table *table)
{
        struct table_cell *note = &table->cells[table->count - column_count(table) + (size_t)table->prose - 1];

        note->is_vital = true;
        table->vital_width = MAX(table->vital_width, width_of(note->text));
}

struct layout {
        int widths[TABLE_COLUMNS_MAX]; /* 0: the column is left out */
        size_t count;
        int gap;
        int line_width;
};

/* The width that the columns leave free in a line. It is negative if they do not fit. */
static int free_width(const struct layout *layout)
{
        int left = layout->line_width + layout->gap;

        for (size_t i = 0; i < layout->count; i++)
                left -= layout->widths[i] > 0 ? layout->widths[i] + layout->gap : 0;
        return left;
}

/* Leaves out all spare columns, and then takes back each that fits, beginning with the most important one. */
static void leave_out_columns(const struct table *table, struct layout *layout)
{
        const struct layout wanted = *layout;

        for (size_t i = 0; i < TABLE_SPARE_MAX; i++)
                if (table->spare[i] > 0)
                        layout->widths[table->spare[i] - 1] = 0;
        for (size_t i = TABLE_SPARE_MAX; i-- > 0;) {
                int at = table->spare[i] - 1;

                if (at >= 0 && layout->gap + wanted.widths[at] <= free_width(layout))
                        layout->widths[at] = wanted.widths[at];
        }
}

/* The widest column gives way first, so short columns stay whole. */
static void cut_columns(const struct table *table, struct layout *layout)
{
        while (free_width(layout) < 0) {
                int *widest = NULL;

                for (int i = 0; i < (int)layout->count; i++)
                        if (i + 1 != table->whole && i + 1 != table->state && (!widest || layout->widths[i] > *widest))
                                widest = &layout->widths[i];
                if (!widest || *widest <= NARROWEST)
                        return;
                (*widest)--;
        }
}

/* If the table has no column of notes, note_width points to a dummy width of 0. */
static void narrow_columns(const struct table *table, struct layout *layout)
{
        int *note_width = table->prose > 0 ? &layout->widths[table->prose - 1] : &(int){ 0 }, wanted = *note_width;

        *note_width = MIN(wanted, NARROWEST_NOTE);
        leave_out_columns(table, layout);
        /* A vital note must not be cut. If it does not fit, give up the least important column for it. */
        if (table->vital_width > *note_width && table->vital_width - *note_width > free_width(layout))
                layout->widths[table->spare[0] - 1] = 0;
        cut_columns(table, layout);
        while (*note_width > 0 && *note_width < wanted && free_width(layout) > 0)
                (*note_width)++;
}

/* Spaces are printed only before a text, so that no line ends with them. */
static void print_row(const struct table_cell cells[], const struct layout *layout)
{
        const int *widths = layout->widths;
        const char *note_below = NULL;
        int cell_start = 0, cursor = 0; /* positions in the line */

        for (size_t i = 0; i < layout->count; i++) {
                if (cells[i].is_vital && width_of(cells[i].text) > widths[i])
                        note_below = cells[i].text;
                if (widths[i] == 0 || note_below == cells[i].text)
                        continue;
                if (*cells[i].text) {
                        (void)printf("%*s", cell_start - cursor, "");
                        cursor = cell_start + print_cell(&cells[i], widths[i]);
                }
                cell_start += widths[i] + layout->gap;
        }
        (void)printf("\n");
        if (note_below)
                table_print_wrapped(phrase("  %s", note_below));
}

void table_print(struct table *table, int columns)
{
        size_t count = column_count(table);
        struct table_cell titles[TABLE_COLUMNS_MAX];
        struct layout layout = { .count = count, .gap = GAP + table->extra_gap, .line_width = columns };

        assert(count > 0 && count <= TABLE_COLUMNS_MAX);
        for (size_t i = 0; i < count; i++) {
                titles[i] = (struct table_cell){ .text = (char *)table->titles[i] };
                layout.widths[i] = width_of(table->titles[i]);
        }
        for (size_t i = 0; i < table->count; i++)
                layout.widths[i % count] = MAX(layout.widths[i % count], width_of(table->cells[i].text));
        if (columns > 0)
                narrow_columns(table, &layout);
        if (table->count > 0)
                print_row(titles, &layout);
        for (size_t i = 0; i < table->count; i += count)
                print_row(&table->cells[i], &layout);
        for (size_t i = 0; i < table->count; i++)
                free(table->cells[i].text);
        free(table->cells);
        table->cells = NULL;
        table->count = table->capacity = 0;
}
