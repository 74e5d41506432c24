#include "unit_file.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/os/file.h"
#include "dlockctl/tool.h"

#define PRIVATE_MODE 0600
#define PUBLIC_MODE 0644

bool unit_file_has_text(const char *path, const char *text)
{
        if (!text)
                return !file_may_exist(path);

        return file_has_text(path, text);
}

/* Returns 0 or -errno. */
static int update_file(const char *path, const char *text, mode_t mode)
{
        /* file_replace() keeps the mode of an old file, so that file must become private first. */
        if (mode == PRIVATE_MODE && chmod(path, mode) < 0 && errno != ENOENT)
                return -errno;

        if (!text) {
                if (unlink(path) < 0 && errno != ENOENT)
                        return -errno;
                return 0;
        }

        if (file_has_text(path, text))
                return 0;

        return file_replace(SERVICES_UNITS, basename(path), text, strlen(text), mode);
}

void unit_file_write(const char *path, const char *text, bool is_private)
{
        const int r = update_file(path, text, is_private ? PRIVATE_MODE : PUBLIC_MODE);

        if (r < 0)
                tool_die(EXIT_USAGE, "cannot %s %s: %s", text ? "write" : "delete", path, strerror(-r));
}
