#include "announce.h"

#include <inttypes.h>
#include <poll.h>

#include "alarm.h"
#include "base/os/clock.h"
#include "dlockctl/jobs_read.h"
#include "format/note.h"
#include "report/jobs/job_state.h"
#include "report/jobs/job_yield.h"
#include "report/requests.h"

#define LEASE_MS 15000
/* How long to wait for a program's lock: enough for one other host to send. After that, the timer tries again. */
#define LOCK_WAIT_MS (ALARM_PROGRAM_MS + 2 * LEASE_MS)
/* After "dlockctl service start", the holds ask for their lock within four seconds, or later on a busy host. */
#define SERVICE_START_MS 15000
/* A program needs time to notice that the cause of its trouble has gone. An idle gateway is the slowest, with 30 s. */
#define TROUBLE_MS 35000
#define CONFIRM_POLL_MS 500

/* The arguments of announce_changes. Each function here that returns an int returns an exit status as that does. */
struct sender {
        const struct tool *tool;
        const char *program;
        const char *lock; /* of the program */
        struct problem_cache *cache;
};

/* --- whether a message is due --- */

/* Each message repeats the open problems, so the time to a reminder counts from the last message of any kind. That
 * message is the last success of the program's job, and job->unsuccessful_ms is the time since then. */
static bool is_reminder_due(const struct told_list *told, const struct job *job)
{
        const uint64_t sent_wall_ms = job->succeeded_wall_ms; /* 0: no message is known */
        uint64_t newest_wall_ms = 0;

        for (size_t i = 0; i < told->count; i++)
                newest_wall_ms = MAX(newest_wall_ms, told->all[i].wall_ms);
        /* A wrong clock does little harm here, because the wait is always between about a day and a week. */
        const uint64_t told_for_ms = time_between(newest_wall_ms, sent_wall_ms);

        return sent_wall_ms == 0 || job->unsuccessful_ms >= changes_reminder_ms(told_for_ms);
}

/* Compares the cached problems with the told ones. *changes must be empty, and the caller frees it in any case. */
static int compare(const struct sender *sender, struct changes *changes, bool *ret_is_due)
{
        const struct problems *problems = problem_cache_get(sender->cache);
        struct job job = { .run_count = 0 };

        *changes = (struct changes){ .problems = problems, .program = sender->program };
        int code = told_clean_and_read(sender->tool, sender->lock, problems->members ?: &members_none, &changes->told);
        if (code != EXIT_YES)
                return code;
        changes_find(changes);

        const bool may_need_reminder = !changes_exist(changes) && changes->counts[CHANGE_LASTS] > 0;
        if (!may_need_reminder) {
                *ret_is_due = changes_exist(changes);
                return EXIT_YES;
        }
        code = jobs_read_one(sender->tool, sender->lock, /* consistent= */ false, &job);
        if (code != EXIT_YES)
                return code;
        *ret_is_due = is_reminder_due(&changes->told, &job);
        return EXIT_YES;
}

/* Two kinds of new problems may be false alarms, so they are announced only if they outlast a wait (SAFETY.md N5).
 * Returns the length of that wait. */
static uint64_t find_confirm_ms(const struct changes *changes)
{
        uint64_t patience_ms = 0;

        for (const struct change *item = changes->items; item < changes->items + changes->count; item++) {
                /* A host may still report a trouble whose cause has just gone. This is the longer wait. */
                if (item->kind == CHANGE_BEGAN && item->problem->topic == TOPIC_HOST)
                        return TROUBLE_MS;
                /* No host asks for a service's lock, so only local files show that it should run (is_local). That is
                 * normal just after its start. */
                if (item->kind == CHANGE_BEGAN && item->problem->is_local)
                        patience_ms = SERVICE_START_MS;
        }
        return patience_ms;
}

/* Like compare, but reads the problems anew, and repeats that until the new ones have lasted long enough. */
static int compare_until_confirmed(const struct sender *sender, struct changes *changes, bool *ret_is_due)
{
        const uint64_t begin_ms = clock_monotonic_ms();

        for (;;) {
                problem_cache_drop(sender->cache);
                const int code = compare(sender, changes, ret_is_due);
                if (code != EXIT_YES)
                        return code;
                if (clock_monotonic_ms() - begin_ms >= find_confirm_ms(changes))
                        return EXIT_YES;
                changes_done(changes);
                (void)poll(NULL, 0, CONFIRM_POLL_MS);
        }
}

/* --- sending --- */

/* A job usually skips a run that comes too soon after the last, and pauses after failures. No message may be held back
 * in that way. So the alarm works like "dlockctl run --once-for WORD", with a new word each time: only a run with the
 * same word would be refused. The word travels as the note of the lock. As with that option, the period is the longest
 * possible one. */
static const struct run_rhythm once_for_each_word = { .period_ms = DLOCK_PERIOD_MAX, .once_for = true };

/* Returns the request for a program's lock. The present time makes its word new. */
static struct dlock_request make_lock_request(const char *lock, uint32_t wait_ms, const char *word_prefix)
{
        const char *word = phrase("%s%" PRIu64, word_prefix, clock_wall_ms());

        return (struct dlock_request){
                .operation = DLOCK_OP_PREEMPT, .lock = lock, .ttl_ms = LEASE_MS, .wait_ms = wait_ms, .note = word
        };
}

/* Compares again, begins a run, sends the message, and records its problems as told. If the program was run, *end gets
 * its exit status, which the release of the lock must carry. */
static int send_under_lock(const struct sender *sender, struct dlock_hold *hold, uint64_t token, struct run_end *end)
{
        const struct dlock_request begin = request_begin_run(sender->lock, token, &once_for_each_word);
        _cleanup_changes_ struct changes changes = { 0 };
        struct dlock_answer answer;
        bool is_due = false;
        int code = compare_until_confirmed(sender, &changes, &is_due);

        if (code != EXIT_YES || !is_due)
                return code;
        code = tool_request(sender->tool, &begin, &answer);
        if (code == EXIT_NO)
                return tool_fail(code, "%s: the lock was lost", sender->lock);
        if (code != EXIT_YES)
                return code;

        const struct delivery delivery = {
                .program = sender->program,
                .message = message_write(&changes, host_own_name()),
                .dlock = sender->tool->dlock,
                .hold = hold,
                .token = token,
        };
        const uint8_t status = (uint8_t)alarm_deliver(&delivery);
        *end = (struct run_end){ .kind = RUN_END_EXITED, .status = status };
        if (status != 0)
                return EXIT_NO;
        return told_write(sender->tool, sender->lock, &changes);
}

static int lock_and_send(const struct sender *sender)
{
        const struct dlock_request acquire = make_lock_request(sender->lock, LOCK_WAIT_MS, "message-");
        struct run_end end = { .kind = RUN_END_UNTOLD }; /* The hold was no run, unless the program is started. */
        struct dlock_hold *hold = NULL;                  /* It renews the lease. */
        struct dlock_answer answer;
        int code = tool_request(sender->tool, &acquire, &answer);

        if (code == EXIT_NO)
                return tool_fail(code, "%s stays held, so nothing was sent", sender->lock);
        if (code != EXIT_YES)
                return code;
        const uint64_t token = answer.token;
        if (dlock_hold_new(&hold, sender->tool->dlock, &answer, 0, NULL, NULL) < 0)
                return tool_call_failed(sender->tool);

        code = send_under_lock(sender, hold, token, &end);

        (void)dlock_hold_free(hold);
        const struct dlock_request release = request_release(sender->lock, token, end);
        (void)tool_request(sender->tool, &release, &answer);
        /* Sending takes time, so the next program needs a new list. */
        problem_cache_drop(sender->cache);
        return code;
}

int announce_changes(const struct tool *tool, const char *program, struct problem_cache *cache)
{
        const struct sender sender = {
                .tool = tool,
                .program = program,
                .lock = phrase(RULE_ALARM "%s", program),
                .cache = cache,
        };
        struct changes changes;
        bool is_due = false;

        /* Usually there is nothing to send, so the first comparison takes no lock. */
        const int code = compare(&sender, &changes, &is_due);
        changes_done(&changes);
        if (code != EXIT_YES || !is_due)
                return code;
        return lock_and_send(&sender);
}

void announce_record_test(const struct tool *tool, const char *program)
{
        const char *lock = phrase(RULE_ALARM "%s", program);
        struct dlock_request request = make_lock_request(lock, LEASE_MS, NOTE_ALARM_TEST);
        struct dlock_answer answer;
        struct job job;

        if (!jobs_look(tool->dlock, lock, &job))
                return;
        /* If the job is well already, nothing is recorded, because each success delays the next reminder. */
        if (job_has_recovered(&job) && !job_run_has_failed(job_hosts_last_run(&job, host_own_name())))
                return;
        if (dlock_ask(tool->dlock, &request, &answer) < 0 || answer.outcome != DLOCK_YES)
                return;
        request = request_begin_run(lock, answer.token, &once_for_each_word);
        (void)dlock_ask(tool->dlock, &request, &answer);
        request = request_release(lock, request.token, (struct run_end){ .kind = RUN_END_EXITED });
        (void)dlock_ask(tool->dlock, &request, &answer);
}
