/* filtered.c - runs a program as systemd does with SystemCallFilter=~@privileged @resources: it dies of SIGSYS if it
 * calls one of these. $FORBID_MEMLOCK adds @memlock. */
#include <errno.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#define MEMLOCK_COUNT 3 /* the first of the list */

static const unsigned int forbidden[] = {
        SYS_mlock,
        SYS_mlock2,
        SYS_mlockall,
        SYS_acct,
        SYS_adjtimex,
        SYS_bpf,
        SYS_capset,
        SYS_chroot,
        SYS_clock_adjtime,
        SYS_clock_settime,
        SYS_delete_module,
        SYS_fanotify_init,
        SYS_fanotify_mark,
        SYS_fchown,
        SYS_fchownat,
        SYS_finit_module,
        SYS_init_module,
        SYS_ioprio_set,
        SYS_mbind,
        SYS_migrate_pages,
        SYS_move_pages,
        SYS_open_by_handle_at,
        SYS_pivot_root,
        SYS_quotactl,
        SYS_reboot,
        SYS_sched_setaffinity,
        SYS_sched_setattr,
        SYS_sched_setparam,
        SYS_sched_setscheduler,
        SYS_set_mempolicy,
        SYS_setdomainname,
        SYS_setfsuid,
        SYS_setgroups,
        SYS_sethostname,
        SYS_setpriority,
        SYS_setresuid,
        SYS_setreuid,
        SYS_setrlimit,
        SYS_settimeofday,
        SYS_setuid,
        SYS_swapoff,
        SYS_swapon,
        SYS_vhangup,
#ifdef SYS_chown
        SYS_chown,
        SYS_lchown,
#endif
};
#define COUNT (sizeof(forbidden) / sizeof(forbidden[0]))

int main(int argc, char **argv)
{
        struct sock_filter filter[2 * COUNT + 2] = { BPF_STMT(BPF_LD | BPF_W | BPF_ABS,
                                                              offsetof(struct seccomp_data, nr)) };
        const struct sock_fprog program = { .len = 2 * COUNT + 2, .filter = filter };

        for (size_t i = 0; i < COUNT; i++) {
                filter[2 * i + 1] = (struct sock_filter)BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, forbidden[i], 0, 1);
                filter[2 * i + 2] = (struct sock_filter)BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_KILL_PROCESS);
        }
        for (size_t i = 0; i < MEMLOCK_COUNT && !getenv("FORBID_MEMLOCK"); i++)
                filter[2 * i + 2].k = SECCOMP_RET_ALLOW;
        filter[2 * COUNT + 1] = (struct sock_filter)BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW);
        if (argc > 1 && prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0 &&
            prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program) == 0)
                (void)execvp(argv[1], argv + 1);
        (void)fprintf(stderr, "filtered: %s\n", strerror(errno));
        return 125;
}
