/* table.c - collects rows, and prints them in aligned columns. table_layout.c narrows them for a terminal.
 *
 * A width counts the cells of a terminal, and not bytes: a letter in UTF-8 takes 0, 1 or 2 of them. */
#include "table.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "base/alloc.h"
#include "color.h"
#include "table_layout.h"
#include "tool.h"

#define GAP 2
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
        int total = 0;

        while (*text != '\0') {
                int width;

                text += tool_measure_letter(text, &width);
                total += width;
        }

        return total;
}

/* Prints as much of the text as fits, and returns the rest. It breaks the line at a space, if it can. */
static const char *print_one_line(const char *text, int indent, int line_width)
{
        const size_t bytes = fit_text(text, MAX(line_width - indent, TABLE_NARROWEST));
        const char *end = text + bytes;
        /* The search includes the first byte that does not fit, but not a space at the start. */
        const char *space = *end != '\0' ? memrchr(text + 1, ' ', bytes) : NULL;

        if (space)
                end = space;
        tool_say("%*s%.*s", indent, "", (int)(end - text), text);

        return space ? space + 1 : end;
}

void table_print_wrapped(const char *text)
{
        const int line_width = MIN(table_terminal_columns(), TEXT_COLUMNS);
        int indent = 0;

        while (*text != '\0') {
                text = print_one_line(text, indent, line_width);
                indent = 2;
        }
}

/* --- collecting rows --- */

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

/* column counts from 1. */
static struct table_cell *cell_in_last_row(struct table *table, int column)
{
        const size_t columns = column_count(table);

        assert(column > 0 && (size_t)column <= columns && table->count > 0);
        return &table->cells[table->count - columns + (size_t)column - 1];
}

void table_mark_bad(struct table *table, int column)
{
        cell_in_last_row(table, column)->is_bad = true;
}

void table_mark_vital(struct table *table)
{
        struct table_cell *note = cell_in_last_row(table, table->prose);

        note->is_vital = true;
        table->vital_width = MAX(table->vital_width, width_of(note->text));
}

/* --- printing them --- */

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

/* Spaces are printed only before a text, so that no line ends with them. */
static void print_row(const struct table_cell cells[], const struct table_layout *layout)
{
        const char *note_below = NULL;
        int cell_start = 0, cursor = 0; /* positions in the line */

        for (size_t i = 0; i < layout->count; i++) {
                const struct table_cell *cell = &cells[i];
                const int width = layout->widths[i];

                if (cell->is_vital && width_of(cell->text) > width) {
                        note_below = cell->text;
                        continue;
                }
                if (width == 0)
                        continue; /* the column is left out */

                /* NOLINTNEXTLINE(clang-analyzer-core.NullDereference): table_layout_fit never adds a column */
                if (cell->text[0] != '\0') {
                        (void)printf("%*s", cell_start - cursor, "");
                        cursor = cell_start + print_cell(cell, width);
                }
                cell_start += width + layout->gap;
        }

        (void)printf("\n");
        if (note_below)
                table_print_wrapped(phrase("  %s", note_below));
}

static void print_titles(const struct table *table, const struct table_layout *layout)
{
        struct table_cell cells[TABLE_COLUMNS_MAX];

        for (size_t i = 0; i < layout->count; i++)
                cells[i] = (struct table_cell){ .text = (char *)table->titles[i] };
        print_row(cells, layout);
}

/* Each column is as wide as its widest text, unless the line is too narrow for that. */
static struct table_layout make_layout(const struct table *table, int line_width)
{
        const size_t count = column_count(table);
        struct table_layout layout = { .count = count, .gap = GAP + table->extra_gap, .line_width = line_width };

        assert(count > 0 && count <= TABLE_COLUMNS_MAX);
        for (size_t i = 0; i < count; i++)
                layout.widths[i] = width_of(table->titles[i]);
        for (size_t i = 0; i < table->count; i++)
                layout.widths[i % count] = MAX(layout.widths[i % count], width_of(table->cells[i].text));

        return line_width > 0 ? table_layout_fit(table, &layout) : layout;
}

static void free_rows(struct table *table)
{
        for (size_t i = 0; i < table->count; i++)
                free(table->cells[i].text);
        free(table->cells);
        table->cells = NULL;
        table->count = table->capacity = 0;
}

void table_print(struct table *table, int columns)
{
        const struct table_layout layout = make_layout(table, columns);

        if (table->count > 0)
                print_titles(table, &layout);
        for (size_t i = 0; i < table->count; i += layout.count)
                print_row(&table->cells[i], &layout);

        free_rows(table);
}
