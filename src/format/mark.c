#include "format/mark.h"

#include <stdio.h>
#include <string.h>

#include "base/name.h"

static const char *const endings[] = {
        [MARK_KIND_PLAIN] = "\n",
        [MARK_KIND_PART] = "\npart\n",
        [MARK_KIND_DOWN] = "\ndown\n",
};

const char *mark_format(const char *reason, enum mark_kind kind, char text[MARK_BYTES])
{
        (void)snprintf(text, MARK_BYTES, "%s%s", reason, endings[kind]);
        return text;
}

struct mark mark_parse(const char *text)
{
        struct mark mark = { .kind = MARK_KIND_PLAIN };
        size_t size = strnlen(text, sizeof(mark.reason) - 1);

        if (strstr(text, endings[MARK_KIND_DOWN]))
                mark.kind = MARK_KIND_DOWN;
        else if (strstr(text, endings[MARK_KIND_PART]))
                mark.kind = MARK_KIND_PART;
        /* The reason ends before the first line break, or before any other byte that is no clean text. */
        while (size > 0 && !name_is_clean_utf8(text, size))
                size--;
        memcpy(mark.reason, text, size);
        return mark;
}
