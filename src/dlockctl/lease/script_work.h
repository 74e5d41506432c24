/* script_work.h - follows the processes that the script of "lock --hold-for PID" starts, which may outlive it.
 *
 * A script that is killed leaves its commands running, and they still need its lock. A script that has started a server
 * leaves that running too, and the server must not keep the lock for ever. So once the script has ended:
 *
 *     a process                                                   keeps the lock
 *     has left the script's session, as daemons do                not at all
 *     runs in the background under nohup(1), and is not awaited   for LINGER_MS at most
 *     any other, if the script has ended by itself                for LINGER_MS at most
 *     any other, if the script was interrupted: this is "work"    until it ends
 *
 * A command in the foreground can look like one in the background: with job control, or if the whole script ignores
 * SIGINT. The kernel does not say for which child a script waits, so its youngest child counts as the awaited command.
 *
 * The keeper is no ancestor of these processes, so it adopts no orphan and gets no exit status. It looks at /proc again
 * and again instead. A script counts as interrupted if it shows one of three signs:
 *
 * - It was waiting for a child, and has gone on or ended although all its children still run. This also finds a signal
 *   that the script traps.
 * - A command that it ran in the foreground has outlived it.
 * - The kernel says that a signal has killed it. Before Linux 6.15, it does so only until the script is reaped. */
#pragma once

#include "base/os/tree.h"

/* Parents come first in the list, and a parent usually waits for its children. So further ones are rarely missed. */
#define SCRIPT_PROCESSES_MAX 1024

struct script_process {
        struct tree_process seen; /* at the last look */
        bool is_awaited;          /* it was a child of the script while that waited, and no such child has ended */
};

/* All fields belong to script_work.c. */
struct script_work {
        struct script_copies *copies; /* in shared memory, for script_work_take_over() */
        int script_fd;                /* a pidfd */
        struct tree_process script;   /* as it was seen last */
        uint64_t begun_at_ms, looked_at_ms;
        uint64_t ended_at_ms; /* 0: the script still ran at the last look */
        bool was_interrupted;
        pid_t awaited_command; /* at the script's last wait; 0: none */
        size_t count;
        struct script_process processes[SCRIPT_PROCESSES_MAX];
};

/* The result lives as long as the process. Returns NULL if there is no memory, and errno says why. */
struct script_work *script_work_new(void);
/* It borrows script_fd, a pidfd of the script. */
void script_work_begin(struct script_work *work, pid_t script, int script_fd);
/* Brings the list of processes up to date. The functions below judge what the last look has seen. */
void script_work_look(struct script_work *work);
/* After a fork, one process looks. If it is killed, the other one goes on from its last whole look with this call. */
void script_work_take_over(struct script_work *work);
/* Returns after how many milliseconds the next look is due. */
int script_work_get_pause_ms(const struct script_work *work);

bool script_work_has_script_ended(const struct script_work *work);
/* Returns true while the script or one of its processes keeps the lock. */
bool script_work_needs_lock(const struct script_work *work);
/* Returns the pid of the script, or after its end that of a process of its work. Returns 0 if there is none. */
pid_t script_work_find_worker(const struct script_work *work);
/* The process "caller" wants to release the lock. Returns true if the script was interrupted and has work that still
 * runs. The caller is then a command of its trap. */
bool script_work_is_release_early(const struct script_work *work, pid_t caller);
/* Sends SIGTERM to the script and its descendants, or after its end to its work. That interrupts the script. */
void script_work_terminate(struct script_work *work);
