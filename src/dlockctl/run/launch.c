#include "launch.h"

#include <unistd.h>

/* This is decided before the guardian is forked. */
static bool needs_systemd_scope(const struct run_plan *plan)
{
        return atomic_load(&plan->shared->takes_scope);
}

int launch_prepare(struct child *child, const struct parent_link *parent)
{
        const int r = child_fork(child);

        if (r < 0)
                return r;
        parent_link_send(parent, &(struct run_report){ .news = RUN_ASKS });
        spawn_leave_files(STDOUT_FILENO + 1); /* only the command keeps standard input and output */
        /* The watcher asks systemd to move the process into a cgroup. That must happen before it can start children. */
        if (needs_systemd_scope(child->plan))
                run_confine(child->plan, child->process.pid);
        return 0;
}

/* The parent and the watcher watch the deadline from now on. */
static void announce_start(const struct child *child, const struct parent_link *parent)
{
        parent_link_send(parent, &(struct run_report){ .news = RUN_STARTS });
        /* The watcher needs this call even if there is nothing to move. Without a cgroup, there is no watcher. */
        if (!needs_systemd_scope(child->plan) && run_cgroup(child->plan)[0] != '\0')
                run_confine(child->plan, child->process.pid);
}

bool launch_begin(struct child *child, const struct parent_link *parent, const struct ending *ending,
                  const struct dlock_hold *hold)
{
        struct run_shared *shared = child->plan->shared;
        enum run_phase expected = RUN_ASKING;

        /* After a signal, the parent cancels the run by setting RUN_WITHDRAWN. The first to change the phase wins. */
        if (!atomic_compare_exchange_strong(&shared->phase, &expected, RUN_HELD))
                return false;
        environment_complete(shared, child->process.pid, dlock_hold_get_deadline(hold));
        /* The guardian may hang at any moment, so the others must know before the command runs (ADD-ONS.md T26). */
        announce_start(child, parent);
        /* If it has hung just before that, nobody was watching, and another client may have the lock by now. */
        if (dlock_hold_get_state(hold) == DLOCK_LOST)
                return false;
        ending_record_start(ending);
        child_begin(child);
        return true;
}
