#include "table_lock.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sys/file.h>

#include "base/os/clock.h"
#include "dlockctl/jobs/jobs.h"
#include "format/job_table.h"
#include "report/requests.h"

/* This is shorter than the default of --max-wait, so a host that dies in a deploy makes no other deploy fail. */
#define TTL_MS 45000
/* Hosts often deploy at the same moment, and such a short wait is not worth a line. */
#define SILENT_MS 1000

static void pause_or_exit(const struct tool *tool, const char *table, const char *host, uint64_t since_ms)
{
        const struct job_options *options = tool->options;
        const uint64_t waited_ms = clock_boottime_ms() - since_ms;

        if (waited_ms >= options->wait_ms)
                tool_die(EXIT_NO, "another job apply on %s still has the table %s, so nothing was changed; try again",
                         host, table);
        if (waited_ms >= SILENT_MS)
                tool_warn_once(phrase("waiting up to %s for another job apply of the table %s, on %s",
                                      words_duration(options->wait_ms), table, host));
        (void)poll(NULL, 0, TABLE_POLL_MS);
}

/* Only root can open the file. It stays open until the process ends. */
void table_lock_host(const struct tool *tool, const char *table)
{
        const char *path = phrase("/run/dlock-job-table-%s.lock", table);
        const int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
        const uint64_t since_ms = clock_boottime_ms();

        while (flock(fd, LOCK_EX | LOCK_NB) < 0) {
                PHRASE_SCOPE;

                if (errno != EWOULDBLOCK)
                        tool_die(EXIT_USAGE, "cannot lock %s", path);
                pause_or_exit(tool, table, "this host", since_ms);
        }
}

static const char *find_host_of_holder(const struct tool *tool, const char *lock)
{
        const struct dlock_request show = { .operation = DLOCK_OP_SHOW, .lock = lock };
        struct dlock_answer answer;

        (void)tool_is_yes(tool_request(tool, &show, &answer));
        return answer.count > 0 ? phrase("%s", answer.rows[0].host) : "another host";
}

struct table_lock table_lock_acquire(const struct tool *tool, const char *table)
{
        struct table_lock lock = { .name = phrase(JOB_TABLE_LOCK "%s", table) };
        const struct dlock_request preempt = {
                .operation = DLOCK_OP_PREEMPT, .lock = lock.name, .ttl_ms = TTL_MS, .note = "dlockctl job apply"
        };
        uint64_t since_ms = clock_boottime_ms(), holder_token = 0;
        struct dlock_answer answer;

        while (!tool_is_yes(tool_request(tool, &preempt, &answer))) {
                PHRASE_SCOPE;

                /* The limit counts for each holder, because a hundred hosts may take their turns. */
                if (answer.token != holder_token)
                        since_ms = clock_boottime_ms();
                holder_token = answer.token;
                pause_or_exit(tool, table, find_host_of_holder(tool, lock.name), since_ms);
        }

        lock.token = answer.token;
        if (dlock_hold_new(&lock.lease, tool->dlock, &answer, /* stop_ms= */ 0, NULL, NULL) < 0)
                tool_exit(tool_call_failed(tool));
        (void)dlock_hold_bind(lock.lease);
        (void)dlock_hold_renew_often(lock.lease);

        return lock;
}

void table_lock_require(const struct tool *tool, const struct table_lock *lock)
{
        const struct dlock_request check = { .operation = DLOCK_OP_CHECK, .lock = lock->name, .consistent = 1 };
        struct dlock_answer answer;

        if (!tool_is_yes(tool_request(tool, &check, &answer)) || answer.token != lock->token)
                tool_die(EXIT_UNKNOWN, "this command has lost the lock %s, and is incomplete; run it again",
                         lock->name);
}

void table_lock_release(const struct tool *tool, struct table_lock *lock)
{
        if (!lock->lease)
                return;

        const struct dlock_request release = request_release(lock->name, lock->token, (struct run_end){ 0 });

        lock->lease = dlock_hold_free(lock->lease);
        (void)dlock_ask(tool->dlock, &release, NULL);
}
