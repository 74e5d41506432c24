/* obstacle.c - decides whether this host may reboot now. An "obstacle" is a reason why it may not.
 *
 * Most obstacles pass by themselves, such as a running installer. But one that stays would keep the host from its
 * reboot for ever, and nobody would notice. So it is reported as a trouble of this host, usually once the reboot is
 * "overdue": it has been needed for a day. There is only one such report, which each new one replaces. A report
 * has a delay, and is shown to people only when it has lasted that long.
 *
 * The first half of this file finds an obstacle, and reports nothing. The second half updates the report, according to
 * the kind of that obstacle.
 *
 * Two settings matter here. The "window" is the time of day in which a reboot may begin. The "patience" is how long a
 * host waits for something that should end by itself. */
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

#include "base/diag.h"
#include "base/os/clock.h"
#include "base/phrase.h"
#include "base/sanitize.h"
#include "health.h"
#include "internal.h"
#include "nodes.h"
#include "report/jobs.h"
#include "trouble/report.h"

/* A reboot is overdue so long after it was asked for. */
#define OVERDUE_S 86400
/* A unit or check may fail only for a moment, during a restart. So it is shown only after this time, which is longer
 * than the pause between two attempts to reboot. */
#define FAULT_MS 15000
/* If a running job is seen twice within this time, both belong to one wait. The health checks in between can take
 * minutes. */
#define JOBS_GAP_MS UINT64_C(600000)

struct obstacle {
        enum obstacle_kind {
                OBSTACLE_NONE,      /* the report stays as it is, because the reboot itself may still fail */
                OBSTACLE_RACE,      /* something has changed during the checks: the report stays until the next ones */
                OBSTACLE_HARMLESS,  /* this host has no trouble: the report is withdrawn */
                OBSTACLE_TEMPORARY, /* reported if the reboot is overdue, and shown after the patience */
                OBSTACLE_FAULT,     /* reported if the reboot is overdue, and shown after FAULT_MS */
                OBSTACLE_PACKAGE,   /* never passes by itself: always reported, and shown after the patience (O19) */
        } kind;
        const char *reason; /* NULL for OBSTACLE_NONE */
};

/* --- finding an obstacle --- */

/* If something creates TURNS_REQUIRED at each boot, the host would reboot for ever. Returns a message in that case, and
 * otherwise NULL. */
static const char *find_reboot_loop(const struct turns *turns)
{
        unsigned count = record_futile_reboots(&turns->record, reboot_find_time_of_need());

        if (count == 0)
                return NULL;
        return phrase("stops rebooting: " TURNS_REQUIRED
                      " is back after %u reboots in a row. Find what "
                      "creates it, and remove it; \"dlock-reboot now\" reboots all the same",
                      count);
}

static bool window_is_open(const struct settings *settings)
{
        time_t now = time(NULL);
        struct tm local;

        tzset(); /* the host may be in another time zone since this process began */
        return localtime_r(&now, &local) &&
               reboot_window_is_open(settings, (unsigned)(local.tm_hour * 60 + local.tm_min));
}

static const char *describe_closed_window(const struct settings *settings)
{
        return phrase("waits for %02u:%02u", settings->window_begin / 60, settings->window_begin % 60);
}

/* Checks whether this host itself is ready for a reboot. */
static struct obstacle check_this_host(struct turns *turns)
{
        /* Unfinished packages are normal while an installer runs, so they are not looked for then. But once an upgrade
         * has failed, the report must stay while apt tries again. */
        const bool checks_packages = turns->apt_failed || !reboot_find_installer();
        const char *reason = checks_packages ? reboot_find_unfinished_package() : NULL;

        turns->apt_failed = reason != NULL;
        if (reason)
                return (struct obstacle){ OBSTACLE_PACKAGE, reason };
        if ((reason = reboot_find_activity()))
                return (struct obstacle){ OBSTACLE_TEMPORARY, reason };
        if ((reason = reboot_find_fault(CHECKS_DIRECTORY)))
                return (struct obstacle){ OBSTACLE_FAULT, reason };
        reason = reboot_find_lag(turns->settings->lock);
        return (struct obstacle){ reason ? OBSTACLE_TEMPORARY : OBSTACLE_NONE, reason };
}

/* Checks whether the other hosts allow a reboot. A host's "turn" is its hold of the reboot lock. "token" is that of
 * this host's turn, or 0. */
static struct obstacle check_other_hosts(struct turns *turns, uint64_t token)
{
        struct holders holders;
        const char *complaint = NULL; /* says that another host is unhealthy after its reboot */
        const char *failure = holders_review(turns, &holders) ?: holders_find_complaint(turns, &complaint);

        if (failure) {
                turns_log_status(turns, failure); /* now, because releasing the lock will wait for the cluster */
                return (struct obstacle){ OBSTACLE_TEMPORARY, failure };
        }
        if (holders.late_message) /* the late host is listed as a problem of its own */
                return (struct obstacle){ OBSTACLE_HARMLESS, holders.late_message };
        if (holders.own_token != token)
                return (struct obstacle){ OBSTACLE_RACE, "the turn of this host was taken away" };
        if (complaint)
                return (struct obstacle){ OBSTACLE_TEMPORARY, complaint };

        /* If another host has the only turn, its node may be down right now. So this host checks the majority only when
         * its own turn has come. */
        const bool has_to_queue = turns->settings->hosts == 1 && holders.hosts_ahead > 0;
        const char *danger = has_to_queue ? NULL : reboot_find_danger(holders.hosts_ahead);
        return (struct obstacle){ danger ? OBSTACLE_TEMPORARY : OBSTACLE_NONE, danger };
}

/* The search for a job that runs on this host. */
struct running {
        const char *host;
        const char *node; /* the jobs of a guest have the name of its node */
        char *job;        /* one that runs here; NULL: none */
};

static void note_job_if_here(const struct job *job, void *data)
{
        struct running *running = data;
        const char *host = job->runs[0].host;

        if (job->runs[0].result == JOB_RUNS && (strcmp(host, running->host) == 0 || strcmp(host, running->node) == 0))
                running->job = phrase("%s", job->name);
}

/* A reboot waits for the jobs that run on this host, but at most for patience_ms. That time starts again only after an
 * equally long time without jobs, or else frequent jobs could prevent all reboots. Returns NULL if this host need not
 * wait. */
static const char *check_running_jobs(struct turns *turns)
{
        struct running running = { .host = turns->host, .node = "" };
        uint64_t now_ms = clock_boottime_ms(), patience_ms = turns->settings->patience_ms;
        struct dlock_answer answer;

        /* Only a host with the key of a node can have a node of its own. */
        if (turns->key_count > 0 && dlock_status(turns->dlock, &answer) == 0 && answer.outcome == DLOCK_YES)
                running.node = phrase("%s", answer.status->node);
        (void)jobs_ask(turns->dlock, NULL, false, note_job_if_here, &running, &answer);
        if (!running.job)
                return NULL;
        sanitize_text(running.job);
        if (turns->jobs_seen_at_ms == 0 || now_ms - turns->jobs_seen_at_ms > MAX(patience_ms, JOBS_GAP_MS))
                turns->jobs_since_ms = now_ms;
        turns->jobs_seen_at_ms = now_ms;
        if (now_ms - turns->jobs_since_ms < patience_ms)
                return phrase("waits for the job %s, which runs on this host", running.job);
        diag_notice("waits no longer for the job %s: its patience is over", running.job);
        return NULL;
}

/* Runs the checks while the window is open, and returns the first obstacle. */
static struct obstacle check_inside_window(struct turns *turns, uint64_t token)
{
        struct obstacle obstacle = check_this_host(turns);

        if (obstacle.kind == OBSTACLE_NONE)
                obstacle = check_other_hosts(turns, token);
        if (obstacle.kind != OBSTACLE_NONE)
                return obstacle;

        /* These checks can take minutes, so the window may have closed, or other work may have begun. */
        if (!window_is_open(turns->settings))
                return (struct obstacle){ OBSTACLE_RACE, describe_closed_window(turns->settings) };
        const char *reason = reboot_find_activity();
        if (reason)
                return (struct obstacle){ OBSTACLE_RACE, reason };
        reason = check_running_jobs(turns);
        return (struct obstacle){ reason ? OBSTACLE_HARMLESS : OBSTACLE_NONE, reason };
}

/* No reboot may begin while the window is closed. But if an obstacle is reported, the checks go on, so that the report
 * ends when the obstacle does. */
static struct obstacle check_outside_window(struct turns *turns)
{
        const struct obstacle only_window = { OBSTACLE_HARMLESS, "the window is closed" };

        if (!turns->must_recheck_report)
                return only_window;
        const struct obstacle own = check_this_host(turns);
        if (own.kind != OBSTACLE_NONE)
                return own;
        const char *danger = reboot_find_danger(0);
        return danger ? (struct obstacle){ OBSTACLE_TEMPORARY, danger } : only_window;
}

/* --- the report --- */

void turns_report(uint64_t after_ms, const char *text, const char *repair)
{
        const char *command = repair ?: "systemctl status dlock-reboot";

        trouble_report((struct trouble_report){ TURNS_TROUBLE, command, "reboots-stopped", after_ms }, "%s", text);
}

/* Each upgrade may write TURNS_REQUIRED again. So this looks at the files that ask for a reboot, and
 * remembers the earliest time that they have had. */
static void update_needed_since(struct turns *turns, int64_t now)
{
        static const char *const files[] = { TURNS_REQUIRED, TURNS_NOW };
        struct statx status;

        if (!reboot_is_needed() || turns->needed_since == 0)
                turns->needed_since = now;
        for (size_t i = 0; i < ARRAY_SIZE(files); i++)
                if (statx(AT_FDCWD, files[i], 0, STATX_MTIME, &status) == 0)
                        turns->needed_since = MIN(turns->needed_since, (int64_t)status.stx_mtime.tv_sec);
}

void obstacle_withdraw_report(struct turns *turns)
{
        update_needed_since(turns, time(NULL));
        turns->must_recheck_report = false;
        trouble_end(TURNS_TROUBLE);
}

void obstacle_report_if_overdue(struct turns *turns, const char *reason, uint64_t after_ms)
{
        const int64_t now = time(NULL);

        update_needed_since(turns, now);
        const bool is_overdue = now - turns->needed_since >= OVERDUE_S;
        turns->must_recheck_report = is_overdue;
        if (is_overdue)
                turns_report(after_ms, phrase("a reboot has been needed for more than a day: %s", reason), NULL);
        else
                trouble_end(TURNS_TROUBLE);
}

static void update_report(struct turns *turns, struct obstacle obstacle)
{
        if (obstacle.kind == OBSTACLE_HARMLESS) {
                obstacle_withdraw_report(turns);
        } else if (obstacle.kind == OBSTACLE_TEMPORARY) {
                obstacle_report_if_overdue(turns, obstacle.reason, turns->settings->patience_ms);
        } else if (obstacle.kind == OBSTACLE_FAULT) {
                obstacle_report_if_overdue(turns, obstacle.reason, FAULT_MS);
        } else if (obstacle.kind == OBSTACLE_PACKAGE) {
                turns->must_recheck_report = true;
                turns_report(turns->settings->patience_ms, phrase("the reboot %s", obstacle.reason),
                             REBOOT_DPKG_REPAIR);
        }
}

const char *obstacle_check_and_report(struct turns *turns, uint64_t token)
{
        const char *loop = find_reboot_loop(turns);

        /* A loop needs a person, so it is shown at once, at any time of the day. */
        if (loop) {
                turns_report(0, "reboots are stopped, because it needs another one after each boot", NULL);
                return loop;
        }
        if (!window_is_open(turns->settings)) {
                update_report(turns, check_outside_window(turns));
                /* The window may have opened meanwhile, but only the checks inside it can allow a reboot. */
                return describe_closed_window(turns->settings);
        }
        const struct obstacle obstacle = check_inside_window(turns, token);
        update_report(turns, obstacle);
        return obstacle.reason;
}
