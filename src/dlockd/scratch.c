/* scratch.c - makes and removes the temporary directory of "dlockd --facts". See scratch.h. */
#include "dlockd/scratch.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

int scratch_make(const char *owner, char ret_path[SCRATCH_BYTES])
{
        const struct passwd *user = getpwnam("dlock");
        struct stat status = { .st_uid = user ? user->pw_uid : 0, .st_gid = user ? user->pw_gid : 0 };

        /* If the path "owner" does not exist, stat fails, and status keeps the ids of the user "dlock" from above. If
         * that user does not exist either, they are root's. */
        (void)stat(owner, &status);
        (void)snprintf(ret_path, SCRATCH_BYTES, "/var/tmp/dlock-rescue-XXXXXX");
        if (!mkdtemp(ret_path))
                return -errno;
        return geteuid() == 0 && chown(ret_path, status.st_uid, status.st_gid) < 0 ? -errno : 0;
}

void scratch_remove(const char *scratch)
{
        DIR *stream = fdopendir(open(scratch, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));

        if (!stream)
                return;
        for (const struct dirent *entry; (entry = readdir(stream));)
                (void)unlinkat(dirfd(stream), entry->d_name, 0);
        (void)closedir(stream);
        (void)rmdir(scratch);
}
