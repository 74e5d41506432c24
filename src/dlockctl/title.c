#include "title.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>

#include "base/alloc.h"
#include "base/phrase.h"

static char *command_line;
static size_t command_line_size;
static char **first_words; /* a copy that no parser changes */

void title_init(char **argv)
{
        /* These two variables of libc point into the first argument. */
        program_invocation_name = phrase("%s", program_invocation_name);
        program_invocation_short_name = phrase("%s", program_invocation_short_name);
        /* If dlockctl has executed itself again, the kernel has named it "exe". */
        (void)prctl(PR_SET_NAME, program_invocation_short_name, 0, 0, 0);

        size_t count = 0;

        while (argv[count])
                count++;
        first_words = (char **)alloc_zeroed(count + 1, sizeof(*first_words));
        for (size_t i = 0; i < count; i++)
                first_words[i] = phrase("%s", argv[i]);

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

void title_restore_command_line(void)
{
        char *next = command_line;

        for (char **word = first_words; next < command_line + command_line_size; word++)
                next = stpcpy(next, *word) + 1;
}

char **title_get_words(void)
{
        return first_words;
}

void title_set(const char *name)
{
        (void)prctl(PR_SET_NAME, name, 0, 0, 0);
        title_set_command_line(name);
}
