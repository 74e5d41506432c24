#include "ending.h"

#include <unistd.h>

#include "format/mark.h"
#include "format/note.h"
#include "signals.h"

/* Processes that outlive the command are its leftovers. They get this long to end by themselves, because one may be the
 * child of sendmail that delivers a mail. */
#define LINGER_MS 2000
#define LINGER_JOB_MS 10000

uint64_t ending_get_linger_ms(const struct run_plan *plan)
{
        return run_is_job(plan) ? LINGER_JOB_MS : LINGER_MS;
}

static void share_ending(const struct ending *ending, enum run_end_kind kind)
{
        struct run_end end = { .kind = (uint8_t)kind, .signaled = ending->child->end_signal != 0 };

        if (kind == RUN_END_EXITED)
                end.status = (uint8_t)ending->child->exit_status;
        if (ending->is_recorded)
                atomic_store(&ending->plan->shared->ending, end);
}

void ending_record_start(const struct ending *ending)
{
        share_ending(ending, RUN_END_STOPPED);
}

void ending_record_failed_exec(const struct ending *ending)
{
        share_ending(ending, RUN_END_UNUSED);
}

void ending_record_own_end(struct ending *ending, struct parent_link *parent, uint64_t wait_until_ms)
{
        const bool was_signaled = ending->child->end_signal != 0;

        /* The signal that has ended the command may have reached the parent too. Wait until the parent has passed it
         * on. If it came later, it would cut the release of the lock short. */
        if (parent->state != PARENT_GONE)
                signals_wait_for_parent(ending->plan, wait_until_ms);
        parent_link_read(parent);

        /* If a signal has ended the run while this host reboots, the record gives the reboot as the cause. */
        if ((parent->stop_signal != SIGNAL_NONE || was_signaled) && access(MARK_REBOOT, F_OK) == 0)
                ending->note = NOTE_RUN_REBOOT;
        /* If a signal has killed the parent too, the ending stays RUN_END_STOPPED. */
        if (was_signaled && parent->state == PARENT_GONE)
                return;
        if (ending->child->exec_error == 0)
                share_ending(ending, RUN_END_EXITED);
}

/* To stop leftovers may cut some work short, so the record of a job names them. It leaves out helpers such as
 * ssh-agent, which only wait for their next use. */
void ending_record_leftovers(struct ending *ending, uint64_t outlived_ms)
{
        struct tree *tree = &ending->child->tree;
        struct run_end end = atomic_load(&ending->plan->shared->ending);
        const char *workers = leftovers_name_workers(tree, LIMIT_RUN_STATE_BYTES - strlen(NOTE_RUN_KILLED));

        tree_list_names(tree, ending->leftovers, sizeof(ending->leftovers));
        ending->outlived_ms = outlived_ms;
        ending->has_cut_work = workers[0] != '\0' && !ending->plan->options->ignore_leftovers;
        end.killed_processes = ending->has_cut_work;
        if (ending->has_cut_work)
                ending->note = phrase(NOTE_RUN_KILLED "%s", workers);
        atomic_store(&ending->plan->shared->ending, end);
}

bool ending_must_tell_caller(const struct ending *ending)
{
        return ending->has_cut_work && !ending->is_recorded;
}

/* A command that has failed keeps its own status, which says more (ADD-ONS.md T33). */
int ending_get_exit_status(const struct ending *ending)
{
        if (ending->child->exit_status == EXIT_SUCCESS && ending_must_tell_caller(ending))
                return LEASE_EXIT_LOST;
        return ending->child->exit_status;
}

const char *ending_describe_leftovers(const struct ending *ending)
{
        const struct run_plan *plan = ending->plan;

        if (ending->leftovers[0] == '\0')
                return NULL;

        const char *verb =
                run_could_not_kill(plan, &ending->child->tree) ? "was not permitted to kill all of" : "stopped";
        const char *advice =
                ending_must_tell_caller(ending) ? "; end the script with wait, or add --ignore-leftovers" : "";

        return phrase("%s: %s what %s left behind, after %s: %s%s", plan->label, verb, plan->command[0],
                      words_duration(ending->outlived_ms), ending->leftovers, advice);
}
