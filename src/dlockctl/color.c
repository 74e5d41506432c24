#include "color.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "tool.h"

static bool is_wanted(void)
{
        const char *no_color = getenv("NO_COLOR"), *terminal = getenv("TERM");

        if ((no_color && *no_color) || (terminal && strcmp(terminal, "dumb") == 0))
                return false;
        return isatty(STDOUT_FILENO);
}

void color_begin_bad(void)
{
        if (is_wanted())
                (void)fputs("\033[31m", stdout);
}

void color_end(void)
{
        if (is_wanted())
                (void)fputs("\033[0m", stdout);
}

void color_print_bad(const char *text)
{
        color_begin_bad();
        tool_print(stdout, text);
        color_end();
}
