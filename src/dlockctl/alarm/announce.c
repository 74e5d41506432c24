#include "announce.h"

#include <inttypes.h>

#include "alarm.h"
#include "base/os/clock.h"
#include "format/note.h"
#include "news.h"
#include "report/job_state.h"
#include "report/job_yield.h"
#include "report/requests.h"

#define LEASE_MS 15000
/* How long to wait for a program's lock: enough for one other host to send. After that, the timer tries again. */
#define LOCK_WAIT_MS (ALARM_PROGRAM_MS + 2 * LEASE_MS)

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

/* The program's lock while this host has it. */
struct held_lock {
        uint64_t token;
        struct dlock_hold *hold; /* renews the lease */
        struct run_end end;      /* what the release records: the program's exit status, or nothing if it has not run */
};

static int begin_run(const struct sender *sender, uint64_t token)
{
        const struct dlock_request begin = request_begin_run(sender->lock, token, &once_for_each_word);
        struct dlock_answer answer;
        const int code = tool_request(sender->tool, &begin, &answer);

        if (code == EXIT_NO)
                return tool_fail(code, "%s: the lock was lost", sender->lock);
        return code;
}

static struct run_end run_program(const struct sender *sender, const struct held_lock *held, const struct news *news)
{
        const struct delivery delivery = {
                .program = sender->program,
                .message = message_write_with_events(&news->changes, &news->events, host_own_name()),
                .dlock = sender->tool->dlock,
                .hold = held->hold,
                .token = held->token,
        };
        const int status = alarm_deliver(&delivery);

        return (struct run_end){ .kind = RUN_END_EXITED, .status = (uint8_t)status };
}

static int send_under_lock(const struct sender *sender, struct held_lock *held)
{
        _cleanup_(news_done) struct news news = { 0 };

        /* Another host may have sent the message while this one waited for the lock. */
        int code = news_find_confirmed(sender, &news);
        if (code != EXIT_YES)
                return code;
        news_add_events(sender, &news);
        /* A problem may have become milder. That needs no message, but its next turn for the worse does. */
        if (!news.is_due)
                return told_write(sender->tool, sender->lock, &news.changes);

        code = begin_run(sender, held->token);
        if (code != EXIT_YES)
                return code;
        held->end = run_program(sender, held, &news);
        if (held->end.status != 0)
                return EXIT_NO;

        /* This comes last, so a host that dies in between causes a second message rather than none. */
        code = event_news_record(sender->tool, sender->lock, &news.events);
        if (code != EXIT_YES)
                return code;
        return told_write(sender->tool, sender->lock, &news.changes);
}

static int lock_and_send(const struct sender *sender)
{
        const struct dlock_request acquire = make_lock_request(sender->lock, LOCK_WAIT_MS, "message-");
        struct dlock_answer answer;
        int code = tool_request(sender->tool, &acquire, &answer);

        if (code == EXIT_NO)
                return tool_fail(code, "%s stays held, so nothing was sent", sender->lock);
        if (code != EXIT_YES)
                return code;
        struct held_lock held = { .token = answer.token, .end.kind = RUN_END_UNTOLD };
        if (dlock_hold_new(&held.hold, sender->tool->dlock, &answer, 0, NULL, NULL) < 0)
                return tool_call_failed(sender->tool);

        code = send_under_lock(sender, &held);

        (void)dlock_hold_free(held.hold);
        const struct dlock_request release = request_release(sender->lock, held.token, held.end);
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
        struct news news = { 0 };

        /* Usually there is nothing to send, so the first comparison takes no lock. */
        int code = news_find(&sender, &news);
        if (code == EXIT_YES) {
                news_add_events(&sender, &news);
                code = event_news_tidy(tool, &news.changes, &news.events);
        }
        const bool has_work = news.is_due || told_is_outdated(&news.changes);
        news_done(&news);
        if (code != EXIT_YES || !has_work)
                return code;
        return lock_and_send(&sender);
}

void announce_record_test(const struct tool *tool, const char *program)
{
        const char *lock = phrase(RULE_ALARM "%s", program);
        const struct dlock_request acquire = make_lock_request(lock, LEASE_MS, NOTE_ALARM_TEST);
        struct dlock_answer answer;
        struct job job;

        if (!jobs_look(tool->dlock, lock, &job))
                return;
        /* If the job is well already, nothing is recorded, because each success delays the next reminder. */
        const bool has_failed_here = job_run_has_failed(job_hosts_last_run(&job, host_own_name()));
        if (job_has_recovered(&job) && !has_failed_here)
                return;
        if (dlock_ask(tool->dlock, &acquire, &answer) < 0 || answer.outcome != DLOCK_YES)
                return;

        const struct run_end success = { .kind = RUN_END_EXITED, .status = 0 };
        const struct dlock_request begin = request_begin_run(lock, answer.token, &once_for_each_word);
        const struct dlock_request release = request_release(lock, answer.token, success);
        (void)dlock_ask(tool->dlock, &begin, &answer);
        (void)dlock_ask(tool->dlock, &release, &answer);
}
