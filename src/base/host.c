#include "base/host.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/os/file.h"

bool host_read_key(const char *directory, char ret_key[DIGEST_TEXT_BYTES])
{
        char path[PATH_MAX], key[DIGEST_TEXT_BYTES];

        (void)snprintf(path, sizeof(path), "%s/" HOST_KEY_FILE, directory);
        _cleanup_fclose_ FILE *file = file_open_untrusted(path);
        if (!file || fread(key, 1, sizeof(key), file) != sizeof(key) || key[sizeof(key) - 1] != '\n' ||
            strspn(key, "0123456789abcdef") != sizeof(key) - 1)
                return false;
        key[sizeof(key) - 1] = 0;
        memcpy(ret_key, key, sizeof(key));
        return true;
}
