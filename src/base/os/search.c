#include "base/os/search.h"

#include <errno.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* Shells, too, pass over a directory of PATH that this user may not search. */
static int check_executable(const char *path, bool in_path)
{
        struct stat status;

        if (stat(path, &status) < 0)
                return errno == EACCES && !in_path ? -EACCES : -ENOENT;
        return S_ISREG(status.st_mode) && eaccess(path, X_OK) == 0 ? 0 : -EACCES;
}

int search_program(const char *file, char ret_path[PATH_MAX])
{
        return search_program_in(getenv("PATH"), file, ret_path);
}

int search_program_in(const char *directories, const char *file, char ret_path[PATH_MAX])
{
        int result = -ENOENT;

        if (strchr(file, '/')) {
                (void)snprintf(ret_path, PATH_MAX, "%s", file);
                return check_executable(file, false);
        }
        /* Without a PATH it is as in execvp(3). */
        for (const char *directory = directories ?: "/bin:/usr/bin", *end; *file; directory = end + 1) {
                end = strchrnul(directory, ':');
                /* An empty entry stands for the working directory. */
                if (snprintf(ret_path, PATH_MAX, "%.*s%s%s", (int)(end - directory), directory,
                             end > directory ? "/" : "", file) < PATH_MAX) {
                        int r = check_executable(ret_path, true);

                        if (r == 0)
                                return 0;
                        if (r == -EACCES)
                                result = r;
                }
                if (!*end)
                        break;
        }
        return result;
}
