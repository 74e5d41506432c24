/* pidfd.h - pidfd_open(2) and the calls on a pidfd, for which older versions of glibc have no functions. */
#pragma once

#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/ioctl.h>
#include <sys/syscall.h>
#include <unistd.h>

static inline int pidfd_open(pid_t pid, unsigned flags)
{
        return (int)syscall(SYS_pidfd_open, pid, flags);
}

static inline int pidfd_send_signal(int fd, int number, siginfo_t *info, unsigned flags)
{
        return (int)syscall(SYS_pidfd_send_signal, fd, number, info, flags);
}

/* Gets the status for wait(2) of a process that was reaped, with PIDFD_GET_INFO. Returns false before Linux 6.15. */
static inline bool pidfd_get_status(int fd, int *ret_status)
{
        const uint64_t wants_exit = 1 << 3;
        struct {
                uint64_t mask, cgroup;
                uint32_t ids[11];
                int32_t status;
        } info = { .mask = wants_exit };

        if (ioctl(fd, _IOWR(0xFF, 11, info), &info) < 0 || (info.mask & wants_exit) == 0)
                return false;
        *ret_status = info.status;
        return true;
}
