/* history_window.h - keeps the newest entries of the cluster's log, as tail(1) keeps the last lines of a file.
 *
 * The log can be read only forwards, in pages of many entries. So the caller adds the pages, oldest first, and the
 * window frees each page that has become too old. The caller's function says how much of the limit an entry takes.
 *
 * Say that the limit is 4, and three pages have entries of the sizes [1 1] [1 2] [0 1 1]. The first page is freed,
 * because the others fill the limit. The entries of the sizes 2, 1 and 1 are printed. Size 0 is never printed. */
#pragma once

#include "history_print.h"

struct history_window {
        /* The caller sets these, and leaves the rest zero. */
        uint64_t limit; /* at least 1 */
        uint64_t (*measure)(const struct history_entry *entry, const void *data);
        const void *data;

        struct history_page *pages; /* oldest first */
        size_t count, capacity;
        uint64_t kept_size;  /* of the entries in these pages */
        uint64_t total_size; /* of the entries in all pages that were ever added */
};

/* Takes the page over. */
void history_window_add(struct history_window *window, struct history_page page);
/* Prints the newest entries that fit into the limit, oldest first. The very newest is printed even if it alone exceeds
 * the limit. Returns the size of what it has printed. */
uint64_t history_window_print(const struct history_window *window, struct history_printer *printer);
void history_window_done(struct history_window *window);
