#include "base/child.h"

#include <fcntl.h>
#include <spawn.h>
#include <unistd.h>

pid_t child_start(const char *const *words, const int fds[3], short flags)
{
        posix_spawn_file_actions_t files;
        posix_spawnattr_t attributes;
        pid_t pid = 0;
        int r;

        (void)posix_spawn_file_actions_init(&files);
        (void)posix_spawnattr_init(&attributes);
        r = posix_spawnattr_setflags(&attributes, flags);
        for (int fd = 0; r == 0 && fd < 3; fd++)
                r = fds[fd] < 0 ? posix_spawn_file_actions_addopen(&files, fd, "/dev/null", O_RDWR, 0) :
                                  posix_spawn_file_actions_adddup2(&files, fds[fd], fd);
        if (r == 0)
                r = posix_spawnp(&pid, words[0], &files, &attributes, (char *const *)words, environ);
        (void)posix_spawnattr_destroy(&attributes);
        (void)posix_spawn_file_actions_destroy(&files);
        return r == 0 ? pid : -r;
}
