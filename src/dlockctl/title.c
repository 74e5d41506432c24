#include "title.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>

#include "base/phrase.h"

static char *command_line;
static size_t command_line_size;

void title_init(char **argv)
{
        /* These two variables of libc point into the first argument. */
        program_invocation_name = phrase("%s", program_invocation_name);
        program_invocation_short_name = phrase("%s", program_invocation_short_name);

        /* The kernel puts each argument right behind the last one. A test that calls main() may not. */
        command_line = argv[0];
        for (char **word = argv; *word && *word == command_line + command_line_size; word++) {
                command_line_size += strlen(*word) + 1;
                *word = phrase("%s", *word);
        }
}

void title_set_command_line(const char *text)
{
        (void)memset(command_line, 0, command_line_size);
        (void)snprintf(command_line, command_line_size, "%s", text);
}

void title_set(const char *name)
{
        (void)prctl(PR_SET_NAME, name, 0, 0, 0);
        title_set_command_line(name);
}
