#include "notes.h"

#include <string.h>

#include "base/alloc.h"
#include "dlockctl/script.h"

void export_notes_add(struct export_notes *notes, const char *format, ...)
{
        va_list values;

        va_start(values, format);
        const char *text = phrase_v(format, values);
        va_end(values);

        for (size_t i = 0; i < notes->count; i++)
                if (strcmp(notes->all[i], text) == 0)
                        return;

        tool_warn("%s", text);
        ARRAY_RESERVE(notes->all, notes->capacity, notes->count + 1);
        notes->all[notes->count++] = text;
}

void export_notes_add_file(struct export_notes *notes, const char *path)
{
        export_notes_add(notes, "%s stays behind, so copy it yourself", path);
}

void export_notes_done(struct export_notes *notes)
{
        free((void *)notes->all);
}
