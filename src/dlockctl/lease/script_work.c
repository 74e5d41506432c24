/* script_work.c - begin with script_work_look(). */
#include "script_work.h"

#include <poll.h>
#include <stddef.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/os/clock.h"
#include "base/os/pidfd.h"

/* As long as a job waits for what its command leaves behind, such as the child of sendmail that delivers a mail. */
#define LINGER_MS 10000
/* The pause between two looks grows with the age of the lock, because most scripts begin their work at once. */
#define PAUSE_MS_MIN 2U
#define PAUSE_MS_MAX 50U

/* --- sharing --- */

/* The keeper may be killed at any instruction. So it writes one copy while the other one stays whole. */
struct script_copies {
        struct script_work both[2];
        _Atomic unsigned whole; /* the index of the newest whole copy */
};

static void *map_memory(size_t size, int sharing)
{
        void *memory = mmap(NULL, size, PROT_READ | PROT_WRITE, sharing | MAP_ANONYMOUS, -1, 0);

        return memory == MAP_FAILED ? NULL : memory;
}

struct script_work *script_work_new(void)
{
        struct script_work *work = map_memory(sizeof(*work), MAP_PRIVATE);

        if (!work)
                return NULL;
        work->copies = map_memory(sizeof(*work->copies), MAP_SHARED);
        return work->copies ? work : NULL;
}

static void share(const struct script_work *work)
{
        const size_t used_bytes = offsetof(struct script_work, processes) + work->count * sizeof(work->processes[0]);
        const unsigned spare = 1 - work->copies->whole;

        (void)memcpy(&work->copies->both[spare], work, used_bytes);
        work->copies->whole = spare;
}

void script_work_take_over(struct script_work *work)
{
        *work = work->copies->both[work->copies->whole];
}

/* --- beginning --- */

void script_work_begin(struct script_work *work, pid_t script, int script_fd)
{
        work->script_fd = script_fd;
        work->script = (struct tree_process){ .pid = script };
        (void)tree_get_process(script, &work->script);
        work->begun_at_ms = clock_boottime_ms();
        work->looked_at_ms = work->begun_at_ms;
        share(work);
}

int script_work_get_pause_ms(const struct script_work *work)
{
        const uint64_t age_ms = work->looked_at_ms - work->begun_at_ms;

        /* Each process makes a look dearer. */
        return (int)(MIN(PAUSE_MS_MIN + age_ms / 8, PAUSE_MS_MAX) + work->count);
}

/* --- what a process is --- */

static bool has_left_session(const struct script_work *work, const struct tree_process *process)
{
        return process->session != work->script.session;
}

/* For "command &", an interactive shell makes a process group. Any other shell ignores SIGINT, and takes the input from
 * /dev/null. Many servers then handle SIGINT nevertheless. */
static bool is_in_background(const struct script_work *work, const struct tree_process *process)
{
        if (process->group != work->script.group || tree_ignores(process, SIGINT))
                return true;
        return tree_handles(process, SIGINT) && tree_has_no_input(process->pid);
}

static bool is_meant_to_stay(const struct script_work *work, const struct tree_process *process)
{
        const bool has_nohup = tree_ignores(process, SIGHUP) && !tree_ignores(&work->script, SIGHUP);

        if (has_left_session(work, process))
                return true;
        return has_nohup && is_in_background(work, process) && process->pid != work->awaited_command;
}

static const struct script_process *find_process(const struct script_work *work, pid_t pid)
{
        for (size_t i = 0; i < work->count; i++)
                if (work->processes[i].seen.pid == pid)
                        return &work->processes[i];
        return NULL;
}

/* A process from before the lock is no command under it. An example is the tee of "exec > >(tee log)". */
static bool is_foreground_command(const struct script_work *work, const struct tree_process *process)
{
        if (find_process(work, process->parent) || !tree_has_started_since(process, work->begun_at_ms))
                return false;
        return !has_left_session(work, process) && !is_in_background(work, process);
}

static bool is_any_awaited(const struct script_work *work)
{
        for (size_t i = 0; i < work->count; i++)
                if (work->processes[i].is_awaited)
                        return true;
        return false;
}

/* The foreground is judged anew at each look. Right after the fork, a daemon still looks like any other command. */
static bool is_interrupted(const struct script_work *work)
{
        if (work->was_interrupted)
                return true;
        for (size_t i = 0; i < work->count; i++)
                if (is_foreground_command(work, &work->processes[i].seen))
                        return true;
        return false;
}

/* --- looking --- */

static void add_process(struct script_work *work, const struct tree_process *process)
{
        if (process->alive && work->count < SCRIPT_PROCESSES_MAX && !find_process(work, process->pid))
                work->processes[work->count++] = (struct script_process){ .seen = *process };
}

static void add_children(struct script_work *work, const struct tree_process *parent)
{
        _cleanup_(tree_list_end) struct tree_list children = tree_get_children(parent);

        for (size_t i = 0; i < children.count; i++)
                add_process(work, &children.items[i]);
}

/* The list grows during the loop, which so reaches all descendants. */
static void add_descendants(struct script_work *work)
{
        for (size_t i = 0; i < work->count; i++)
                if (!has_left_session(work, &work->processes[i].seen))
                        add_children(work, &work->processes[i].seen);
}

static bool is_orphan(const struct script_work *work, const struct tree_process *process)
{
        /* In a container, process 1 may be in the session. If it has started the script, it also starts others. */
        if (process->parent == 1 && work->script.parent != 1)
                return true;
        return process->pid != process->session && process->parent != 0 && getsid(process->parent) != process->session;
}

/* The kernel gives an orphan to an ancestor, and has done so with the watcher of this script too. Other parents outside
 * the session have adopted nothing of the script. An example is the guardian of a "dlockctl run" beside it. */
static bool is_adopted_by_ancestor(const struct script_work *work, const struct tree_process *process)
{
        if (process->parent == 1 || process->parent == work->script.parent)
                return true;
        return tree_is_below(work->script.parent, process->parent) || tree_is_below(getpid(), process->parent);
}

/* The work may make groups of its own, as timeout(1) does. But then the leader is known, new, or gone. */
static bool is_in_group_of_others(const struct script_work *work, const struct tree_process *process)
{
        struct tree_process leader;

        if (process->group == work->script.group || find_process(work, process->group))
                return false;
        if (!tree_get_process(process->group, &leader) || !leader.alive)
                return false;
        return !tree_has_started_since(&leader, work->looked_at_ms);
}

static bool may_come_from_script(const struct script_work *work, const struct tree_process *process)
{
        if (process->group == work->script.pid)
                return true;
        if (!tree_has_started_since(process, work->looked_at_ms))
                return false;
        return is_adopted_by_ancestor(work, process) && !is_in_group_of_others(work, process);
}

/* A process that has ended may have started another since the last look. The kernel has forgotten whose child that was,
 * so each orphan of that age in the session counts, unless its parent or its group shows that it belongs to others.
 * If the script leads its process group, all orphans in it count. */
static void add_orphans(struct script_work *work)
{
        _cleanup_(tree_list_end) struct tree_list everybody = tree_get_everybody();

        for (size_t i = 0; i < everybody.count; i++) {
                const struct tree_process *process = &everybody.items[i];

                if (!has_left_session(work, process) && is_orphan(work, process) && may_come_from_script(work, process))
                        add_process(work, process);
        }
}

static void forget_wait(struct script_work *work)
{
        for (size_t i = 0; i < work->count; i++)
                work->processes[i].is_awaited = false;
}

/* Drops the processes that have ended. Returns true if there was one. */
static bool refresh_processes(struct script_work *work)
{
        const size_t old_count = work->count;
        bool is_wait_over = false;

        work->count = 0;
        for (size_t i = 0; i < old_count; i++) {
                struct script_process process = work->processes[i];
                const bool is_alive = tree_refresh(&process.seen);

                /* ^Z ends a wait too. */
                if (process.is_awaited && (!is_alive || process.seen.state == 'T'))
                        is_wait_over = true;
                if (is_alive)
                        work->processes[work->count++] = process;
        }
        if (is_wait_over)
                forget_wait(work);
        return work->count < old_count;
}

/* Returns 0 for an empty list. Within one tick of the kernel's clock, the order of the list decides. */
static pid_t find_youngest(const struct tree_list *list)
{
        struct tree_process youngest = { 0 };

        for (size_t i = 0; i < list->count; i++)
                if (list->items[i].started >= youngest.started)
                        youngest = list->items[i];
        return youngest.pid;
}

/* The marks stay while the script runs a trap, in which it waits for other children. They go if it sleeps for another
 * reason, as an interactive shell does at its prompt after ^C has ended a "wait". */
static void look_at_script(struct script_work *work)
{
        const struct tree_sleep before = tree_get_sleep(work->script.pid);
        _cleanup_(tree_list_end) struct tree_list children = tree_get_children(&work->script);
        const struct tree_sleep after = tree_get_sleep(work->script.pid);
        /* Otherwise the list may lack the very child that the script waits for. */
        bool has_waited =
                before.kind == TREE_WAITS_FOR_CHILD && after.kind == before.kind && after.count == before.count;

        for (size_t i = 0; i < children.count; i++) {
                add_process(work, &children.items[i]);
                if (!children.items[i].alive)
                        has_waited = false;
        }
        if (after.kind == TREE_WAITS_OTHERWISE) {
                forget_wait(work);
                work->awaited_command = 0;
        }
        if (!has_waited || is_any_awaited(work) || work->count == SCRIPT_PROCESSES_MAX)
                return;
        for (size_t i = 0; i < work->count; i++)
                work->processes[i].is_awaited = work->processes[i].seen.parent == work->script.pid;
        work->awaited_command = find_youngest(&children);
}

static void look_while_script_runs(struct script_work *work)
{
        (void)tree_refresh(&work->script);
        (void)refresh_processes(work);
        look_at_script(work);
}

static void look_at_end_of_script(struct script_work *work)
{
        const bool was_killed = tree_was_killed(&work->script, work->script_fd);

        work->ended_at_ms = clock_boottime_ms();
        (void)refresh_processes(work);
        if (was_killed || is_any_awaited(work))
                work->was_interrupted = true;
        add_orphans(work);
}

static void look_after_end_of_script(struct script_work *work)
{
        const bool had_foreground_command = is_interrupted(work);

        if (!refresh_processes(work))
                return;
        /* The end of that command does not take the sign back. */
        if (had_foreground_command)
                work->was_interrupted = true;
        add_orphans(work);
}

void script_work_look(struct script_work *work)
{
        const uint64_t now_ms = clock_boottime_ms();
        struct pollfd end = { .fd = work->script_fd, .events = POLLIN };

        if (script_work_has_script_ended(work)) {
                look_after_end_of_script(work);
        } else {
                look_while_script_runs(work);
                /* This comes second, because a script that ends during the look shows no children. */
                if (poll(&end, 1, 0) > 0)
                        look_at_end_of_script(work);
        }
        add_descendants(work);
        work->looked_at_ms = now_ms;
        share(work);
}

/* --- judging --- */

bool script_work_has_script_ended(const struct script_work *work)
{
        return work->ended_at_ms != 0;
}

pid_t script_work_find_worker(const struct script_work *work)
{
        if (!script_work_has_script_ended(work))
                return work->script.pid;
        if (!is_interrupted(work))
                return 0;
        for (size_t i = 0; i < work->count; i++)
                if (!is_meant_to_stay(work, &work->processes[i].seen))
                        return work->processes[i].seen.pid;
        return 0;
}

bool script_work_needs_lock(const struct script_work *work)
{
        if (script_work_find_worker(work) != 0)
                return true;
        if (work->looked_at_ms >= work->ended_at_ms + LINGER_MS)
                return false;
        for (size_t i = 0; i < work->count; i++)
                if (!has_left_session(work, &work->processes[i].seen))
                        return true;
        return false;
}

bool script_work_is_release_early(const struct script_work *work, pid_t caller)
{
        bool has_other_work = false;

        for (size_t i = 0; i < work->count; i++) {
                const struct script_process *process = &work->processes[i];
                const bool is_part_of_release = caller == process->seen.pid || tree_is_below(caller, process->seen.pid);

                /* The script still waits, and for this very release. */
                if (is_part_of_release && process->is_awaited && !work->was_interrupted)
                        return false;
                if (is_part_of_release || is_meant_to_stay(work, &process->seen))
                        continue;
                if (process->is_awaited || work->was_interrupted)
                        has_other_work = true;
        }
        return has_other_work;
}

/* --- stopping --- */

static void terminate_work(const struct script_work *work)
{
        for (size_t i = 0; i < work->count; i++) {
                const struct tree_process *process = &work->processes[i].seen;

                /* Each process gets the signal once, with the oldest of its ancestors in the list. */
                if (is_meant_to_stay(work, process) || find_process(work, process->parent))
                        continue;
                if (!tree_signal_other(process->pid, SIGTERM))
                        (void)kill(process->pid, SIGTERM);
        }
}

void script_work_terminate(struct script_work *work)
{
        work->was_interrupted = true;
        share(work);
        if (script_work_has_script_ended(work))
                terminate_work(work);
        /* If /proc does not show the script, at least its own process gets the signal. */
        else if (!tree_signal_other(work->script.pid, SIGTERM))
                (void)pidfd_send_signal(work->script_fd, SIGTERM, NULL, 0);
}
