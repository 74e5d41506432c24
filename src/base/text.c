#include "base/text.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

char *text_add(char *text, size_t size, const char *format, ...)
{
        size_t used = strnlen(text, size);
        va_list values;

        va_start(values, format);
        (void)vsnprintf(text + used, size - used, format, values);
        va_end(values);
        return text;
}

const char *text_after(const char *text, const char *prefix)
{
        return strncmp(text, prefix, strlen(prefix)) == 0 ? text + strlen(prefix) : NULL;
}

bool text_is_one_of(const char *text, const char *const *words)
{
        while (*words && strcmp(text, *words) != 0)
                words++;
        return *words != NULL;
}
