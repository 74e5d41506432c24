#include "confirm.h"

#include <string.h>
#include <strings.h>
#include <unistd.h>

bool confirm(const struct tool *tool, const char *question)
{
        char answer[64];

        if (tool->json || tool->quiet || !isatty(STDIN_FILENO) || !isatty(STDOUT_FILENO) || !isatty(STDERR_FILENO))
                return false;
        tool_print(stderr, question);
        (void)fputs(" [y/N] ", stderr);
        if (!fgets(answer, sizeof(answer), stdin)) {
                (void)fputc('\n', stderr);
                return false;
        }
        answer[strcspn(answer, " \r\n")] = 0;
        return strcasecmp(answer, "y") == 0 || strcasecmp(answer, "yes") == 0;
}
