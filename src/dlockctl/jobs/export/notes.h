/* notes.h - the sentences in which an export names what it cannot carry. */
#pragma once

#include <stddef.h>

#include "base/cleanup.h"

/* It begins zeroed. The sentences are phrases (base/phrase.h). */
struct export_notes {
        const char **all;
        size_t count, capacity;
};

/* Prints the sentence on standard error, and appends it, unless the list has it already. */
void export_notes_add(struct export_notes *notes, const char *format, ...) _printf_(2, 3);
/* The same for a file that a person must copy. */
void export_notes_add_file(struct export_notes *notes, const char *path);
void export_notes_done(struct export_notes *notes);
