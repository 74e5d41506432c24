#include "table.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "base/alloc.h"
#include "tool.h"

#define GAP 2
/* No column becomes narrower. */
#define NARROWEST 8
#define CUT "..."
/* Wider than any text. */
#define ANY_WIDTH (1 << 20)

int table_terminal_columns(void)
{
        struct winsize size;

        if (!isatty(STDOUT_FILENO))
                return 0;
        return ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_col > 0 ? size.ws_col : 80;
}

/* Returns how many bytes of the text fit into that many columns. *ret_columns: the columns that they take. */
static size_t fit(const char *text, int most, int *ret_columns)
{
        size_t bytes = 0;
        int columns = 0;

        while (text[bytes]) {
                int width;
                size_t size = tool_measure_letter(text + bytes, &width);

                if (columns + width > most)
                        break;
                columns += width;
                bytes += size;
        }
        *ret_columns = columns;
        return bytes;
}

static int width_of(const char *text)
{
        int columns;

        (void)fit(text, ANY_WIDTH, &columns);
        return columns;
}

/* Cuts the text to width, and adds spaces up to pad. */
static void print_text(const char *text, int width, int pad)
{
        char part[2048];
        int columns;
        size_t bytes = fit(text, width, &columns);

        if (text[bytes]) {
                bytes = fit(text, width - (int)strlen(CUT), &columns);
                (void)snprintf(part, sizeof(part), "%.*s%s", (int)bytes, text, CUT);
                text = part;
        }
        tool_print_column(text, pad);
}

static size_t column_count(const struct table *table)
{
        size_t count = 0;

        while (table->titles[count])
                count++;
        return count;
}

void table_add(struct table *table, const char *const texts[])
{
        size_t columns = column_count(table);

        ARRAY_RESERVE(table->texts, table->capacity, table->count + columns);
        for (size_t i = 0; i < columns; i++) {
                table->texts[table->count] = strdup(texts[i]);
                if (!table->texts[table->count++])
                        abort();
        }
}

/* The widest gives way first, so short columns stay whole. */
static void narrow(int widths[], size_t count, int capacity, int whole)
{
        for (;;) {
                int *widest = NULL, sum = 0;

                for (size_t i = 0; i < count; i++) {
                        sum += widths[i];
                        if ((int)i + 1 != whole && (!widest || widths[i] > *widest))
                                widest = &widths[i];
                }
                if (sum <= capacity || !widest || *widest <= NARROWEST)
                        return;
                (*widest)--;
        }
}

static void print_row(const char *const texts[], const int widths[], size_t count, int gap)
{
        size_t last = count - 1;

        while (last > 0 && !*texts[last])
                last--;
        for (size_t i = 0; i < last; i++)
                print_text(texts[i], widths[i], widths[i] + gap);
        print_text(texts[last], widths[last], 0);
        (void)printf("\n");
}

void table_print(struct table *table, int columns)
{
        size_t count = column_count(table);
        int widths[TABLE_COLUMNS_MAX], gap = GAP + table->extra_gap, capacity = columns - gap * (int)(count - 1);

        assert(count > 0 && count <= TABLE_COLUMNS_MAX);
        for (size_t i = 0; i < count; i++)
                widths[i] = width_of(table->titles[i]);
        for (size_t i = 0; i < table->count; i++) {
                int width = width_of(table->texts[i]);

                if (width > widths[i % count])
                        widths[i % count] = width;
        }
        if (columns > 0)
                narrow(widths, count, capacity, table->whole);
        if (table->count > 0)
                print_row(table->titles, widths, count, gap);
        for (size_t i = 0; i < table->count; i += count)
                print_row((const char *const *)&table->texts[i], widths, count, gap);
        for (size_t i = 0; i < table->count; i++)
                free(table->texts[i]);
        free(table->texts);
        *table = (struct table){ .titles = table->titles, .whole = table->whole, .extra_gap = table->extra_gap };
}
