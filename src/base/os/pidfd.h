/* pidfd.h - pidfd_open(2) and pidfd_send_signal(2). Before 2.36, glibc has no functions for them. */
#pragma once

#include <signal.h>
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
