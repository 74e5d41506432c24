#include "conclusion.h"

#include <stdarg.h>
#include <stdio.h>

struct conclusion conclusion_make(int code, const char *format, ...)
{
        struct conclusion conclusion = { .code = code };
        va_list values;

        va_start(values, format);
        (void)vsnprintf(conclusion.text, sizeof(conclusion.text), format, values);
        va_end(values);
        return conclusion;
}
