/* history_window.c - a queue of pages, with the sum of their sizes. */
#include "history_window.h"

#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"

static uint64_t measure_page(const struct history_window *window, const struct history_page *page)
{
        uint64_t size = 0;

        for (size_t i = 0; i < page->answer->count; i++)
                size += window->measure(&page->entries[i], window->data);

        return size;
}

static void drop_old_pages(struct history_window *window)
{
        while (window->count > 1) {
                const uint64_t oldest_size = measure_page(window, &window->pages[0]);
                const bool is_needed = oldest_size > 0 && window->kept_size - oldest_size < window->limit;

                if (is_needed)
                        return;

                history_page_done(&window->pages[0]);
                window->kept_size -= oldest_size;
                window->count--;
                (void)memmove(&window->pages[0], &window->pages[1], window->count * sizeof(window->pages[0]));
        }
}

void history_window_add(struct history_window *window, struct history_page page)
{
        const uint64_t size = measure_page(window, &page);

        ARRAY_RESERVE(window->pages, window->capacity, window->count + 1);
        window->pages[window->count++] = page;
        window->kept_size += size;
        window->total_size += size;

        drop_old_pages(window);
}

uint64_t history_window_print(const struct history_window *window, struct history_printer *printer)
{
        uint64_t size_to_end = window->kept_size; /* of the current entry and all newer ones */
        uint64_t printed_size = 0;

        for (size_t at = 0; at < window->count; at++) {
                const struct history_page *page = &window->pages[at];

                for (size_t i = 0; i < page->answer->count; i++) {
                        const uint64_t size = window->measure(&page->entries[i], window->data);
                        const bool is_newest = size == size_to_end;

                        if (size == 0)
                                continue;
                        if (size_to_end <= window->limit || is_newest) {
                                history_printer_add(printer, &page->entries[i]);
                                printed_size += size;
                        }
                        size_to_end -= size;
                }
        }

        history_printer_flush(printer);
        return printed_size;
}

void history_window_done(struct history_window *window)
{
        for (size_t i = 0; i < window->count; i++)
                history_page_done(&window->pages[i]);
        free(window->pages);
}
