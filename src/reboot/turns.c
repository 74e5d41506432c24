/* turns.c - makes the hosts take turns at rebooting. A host's "turn" is its hold of the reboot lock. It gets the lock
 * before its reboot, and releases it when it is healthy again. If several hosts may reboot at a time (settings->hosts),
 * they share the lock.
 *
 * The hold has no lease, so it outlives the reboot. After the boot, a new process recognizes the hold by its client id,
 * which is made from the key of a node on this host, or else from the machine id.
 *
 * An "obstacle" is a reason why this host must not reboot now. A "complaint" is a request in the lock's queue, with
 * which a host says that it is unhealthy after its reboot.
 *
 * Begin at reboot_take_turns, at the end. It calls try_reboot before the reboot, and end_turn after it. */
#include "turns.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <systemd/sd-daemon.h>
#include <systemd/sd-id128.h>
#include <time.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/cleanup.h"
#include "base/diag.h"
#include "base/os/clock.h"
#include "base/phrase.h"
#include "base/sanitize.h"
#include "config/host.h"
#include "dlock.h"
#include "format/mark.h"
#include "format/note.h"
#include "health.h"
#include "nodes.h"
#include "record.h"
#include "report/jobs.h"
#include "report/links.h"
#include "report/requests.h"
#include "trouble/report.h"

#define CHECKS_DIRECTORY "/etc/dlock/reboot.d"
/* This file is created just before the reboot, which deletes it. So a host that holds the lock and lacks the file is
 * taken to have rebooted. */
#define REBOOT_PENDING MARK_REBOOT
#define CONFIG_DIRECTORY "/etc/dlock"
/* The most nodes of this host whose keys are read. */
#define KEYS_MAX 16
/* The most turns of other hosts that are checked, oldest first. */
#define OTHERS_MAX 32
/* The time between two checks of an obstacle. */
#define PAUSE_S 10
/* Nodes notice within 5 seconds that a host is lost (TCP_USER_TIMEOUT in net/stream.c). */
#define NOTICE_LOSS_S 6
/* A reboot is overdue so long after it was asked for. */
#define OVERDUE_S 86400
/* A unit or check may fail only for a moment, during a restart. So it is reported only after this time, which is longer
 * than PAUSE_S. */
#define FAULT_MS 15000
/* How long one complaint stays in the queue. */
#define COMPLAINT_S 10
/* If a running job is seen twice within this time, both belong to one wait. The health checks in between can take
 * minutes. */
#define JOBS_GAP_MS UINT64_C(600000)

/* Its texts are copies, because phrases are freed after each round of the main loop. */
struct turns {
        const struct settings *settings;
        struct dlock *dlock;
        char client[DLOCK_CLIENT_MAX + 1];         /* its current client id */
        char keys[KEYS_MAX][DLOCK_CLIENT_MAX + 1]; /* client ids by the keys of its nodes */
        size_t key_count;
        /* client id by the machine id, for hosts without nodes and of version 1.0.0 */
        char machine[DLOCK_CLIENT_MAX + 1];
        char host[HOST_NAME_MAX + 1];
        struct record record;
        char *status; /* the last reason to wait, which is logged once; or NULL */
        /* why this host was not healthy after its reboot; "": it was, or has not looked yet. It becomes a note */
        char problem[DLOCK_NOTE_MAX + 1];
        int64_t needed_since; /* the wall time in seconds from which a reboot is needed; 0: it has not looked yet */
        bool is_blocked;      /* an obstacle was reported. The window, jobs and the queue are no obstacles */
        bool apt_failed;      /* the last check has found an unfinished package */
        uint64_t jobs_since_ms, jobs_seen_at_ms; /* when a job first and last kept this host from rebooting; 0: never */
};

static bool exists(const char *path)
{
        return access(path, F_OK) == 0;
}

static bool is_needed(void)
{
        return exists(TURNS_REQUIRED) || exists(TURNS_NOW);
}

/* Returns when the reboot was asked for. If a person has asked, it returns UINT64_MAX, so that the reboot never counts
 * as part of a loop. */
static uint64_t find_time_of_need(void)
{
        struct stat status;

        return exists(TURNS_NOW) || stat(TURNS_REQUIRED, &status) < 0 ? UINT64_MAX : (uint64_t)status.st_mtime;
}

static void log_status(struct turns *turns, const char *reason)
{
        (void)sd_notifyf(0, "STATUS=%s", reason);
        if (turns->status && strcmp(turns->status, reason) == 0)
                return;
        diag_notice("%s", reason);
        free(turns->status);
        turns->status = alloc_text(reason, strlen(reason));
}

/* True if a reboot has been needed for OVERDUE_S. Each upgrade may write TURNS_REQUIRED again, so this remembers the
 * earliest time that the files have had. */
static bool is_overdue(struct turns *turns)
{
        static const char *const files[] = { TURNS_REQUIRED, TURNS_NOW };
        int64_t now = time(NULL);
        struct statx status;

        if (!is_needed() || turns->needed_since == 0)
                turns->needed_since = now;
        for (size_t i = 0; i < ARRAY_SIZE(files); i++)
                if (statx(AT_FDCWD, files[i], 0, STATX_MTIME, &status) == 0)
                        turns->needed_since = MIN(turns->needed_since, (int64_t)status.stx_mtime.tv_sec);
        return now - turns->needed_since >= OVERDUE_S;
}

/* If the reboot is overdue, this reports the obstacle as a trouble of this host, which shows up once it has lasted for
 * least_ms. Otherwise, or if "reason" is NULL, it withdraws the report. Returns "reason". */
static const char *report_obstacle(struct turns *turns, const char *reason, uint64_t least_ms)
{
        turns->is_blocked = is_overdue(turns) && reason;
        if (turns->is_blocked)
                turns_report(least_ms, phrase("a reboot has been needed for more than a day: %s", reason), NULL);
        else
                trouble_end(TURNS_TROUBLE);
        return reason;
}

void turns_report(uint64_t after_ms, const char *text, const char *repair)
{
        const char *command = repair ?: "systemctl status dlock-reboot";

        trouble_report((struct trouble_report){ TURNS_TROUBLE, command, "reboots-stopped", after_ms }, "%s", text);
}

/* Returns true if the answer is yes or no. Otherwise it logs the reason, which is then in turns->status. */
static bool check_answer(struct turns *turns, int r, const struct dlock_answer *answer)
{
        PHRASE_SCOPE; /* for the loops that repeat a request, one of which has its own thread */

        if (r == 0 && (answer->outcome == DLOCK_YES || answer->outcome == DLOCK_NO))
                return true;
        if (r == 0 && DLOCK_IS_FORBIDDEN(answer))
                log_status(turns, phrase("%s: refused: %s", answer->lock, answer->reason));
        else
                log_status(turns,
                           phrase("dlock does not answer: %s", r < 0 ? dlock_get_error(turns->dlock) : answer->reason));
        return false;
}

/* --- the lock --- */

/* What the holders of the reboot lock mean for this host. The texts are phrases, or NULL. */
struct holds {
        uint64_t own_token;   /* 0: this host has no turn */
        const char *client;   /* the client id of that hold */
        unsigned hosts_ahead; /* hosts that got their turn before this one. Some may still be up */
        const char *twin;     /* a message, if another host with this machine id or name has a turn */
        const char *late;     /* a message, if a host has been away for too long */
};

/* A client id with the key of a node on this host is proof enough. The machine id is not, because cloned hosts share
 * it. So with that id, the stored token or the host name must match too. */
static bool is_of_this_host(const struct turns *turns, const struct dlock_row *row)
{
        for (size_t i = 0; i < turns->key_count; i++)
                if (strcmp(row->owner, turns->keys[i]) == 0)
                        return true;
        return strcmp(row->owner, turns->machine) == 0 &&
               (row->token == turns->record.token || !*row->host || strcmp(row->host, turns->host) == 0);
}

/* A person can also hold the lock with a command, to keep all hosts up. Such a hold is no turn, and is never late. */
static bool is_reboot_turn(const struct dlock_row *row)
{
        return client_id_parse_reboot(row->owner) != REBOOT_NONE;
}

enum node_state {
        NODE_UNKNOWN, /* the client id has no key, or no node answers */
        NODE_REMOVED,
        NODE_AWAY,
        NODE_LINKED
};

/* Finds the node whose key is in this client id. */
static enum node_state find_node_state(struct dlock *dlock, const char *client)
{
        const char *links;
        struct member_link link;

        if (client_id_parse_reboot(client) != REBOOT_BY_KEY || !(links = links_ask(dlock)) || !*links)
                return NODE_UNKNOWN;
        while (links_next(&links, &link))
                if (client_id_has_key(client, link.key))
                        return strcmp(link.kind, "none") == 0 ? NODE_AWAY : NODE_LINKED;
        return NODE_REMOVED;
}

/* The turn of another host. */
struct other_turn {
        uint64_t token;
        const char *client, *host;
        bool is_late;
};

static struct other_turn describe_other(const struct turns *turns, const struct dlock_row *row)
{
        return (struct other_turn){ .token = row->token,
                                    .client = phrase("%s", row->owner),
                                    .host = phrase("%s", *row->host ? row->host : row->owner),
                                    .is_late = row->held_ms > turns->settings->patience_ms };
}

/* Breaks the hold of a host whose node was removed from the cluster, so that nobody waits for it. Returns false if this
 * host may not break locks, or if the turn is over already. */
static bool break_turn_of(struct turns *turns, const struct other_turn *other)
{
        struct dlock_request request =
                request_break(turns->settings->lock, other->token, false, "its node was removed from the cluster", 0);
        struct dlock_answer answer;

        if (dlock_ask(turns->dlock, &request, &answer) < 0 || answer.outcome != DLOCK_YES)
                return false;
        diag_notice("ended the turn of %s, because %s", other->host, request.note);
        return true;
}

static const char *describe_lost_host(const struct turns *turns, const struct other_turn *other)
{
        return phrase(
                "%s has not come back from its reboot; to go on without it, run: "
                "dlockctl break --token %" PRIu64 " --reason lost '%s'",
                other->host, other->token, turns->settings->lock);
}

static void check_other_turn(struct turns *turns, const struct other_turn *other, struct holds *holds)
{
        enum node_state state = find_node_state(turns->dlock, other->client);
        bool is_ahead = holds->own_token == 0 || other->token < holds->own_token;

        if (state == NODE_REMOVED && break_turn_of(turns, other))
                holds->hosts_ahead -= is_ahead ? 1 : 0;
        else if (other->is_late)
                holds->late = describe_lost_host(turns, other);
        else if (turns->key_count == 0 && strcmp(other->client, turns->machine) == 0)
                holds->twin = phrase("waits for %s, which has the same machine id as this host", other->host);
        else if (state != NODE_LINKED && strcmp(other->host, turns->host) == 0)
                holds->twin = phrase("an earlier %s", describe_lost_host(turns, other));
}

/* Reads the holders as of now, and ends the turns of removed hosts. False: no answer. */
static bool review_holds(struct turns *turns, struct holds *ret_holds)
{
        struct dlock_request request = { .operation = DLOCK_OP_SHOW, .lock = turns->settings->lock, .consistent = 1 };
        struct other_turn others[OTHERS_MAX];
        struct dlock_answer answer;
        size_t count = 0;

        *ret_holds = (struct holds){ .own_token = 0 };
        do {
                if (!check_answer(turns, dlock_ask(turns->dlock, &request, &answer), &answer))
                        return false;
                for (size_t i = 0; i < answer.count; i++) {
                        const struct dlock_row *row = &answer.rows[i];

                        request.after_token = row->token;
                        if (is_of_this_host(turns, row)) {
                                ret_holds->own_token = row->token;
                                ret_holds->client = phrase("%s", row->owner);
                                continue;
                        }
                        if (ret_holds->own_token == 0) /* the rows come in the order of their grants */
                                ret_holds->hosts_ahead++;
                        if (is_reboot_turn(row) && count < OTHERS_MAX)
                                others[count++] = describe_other(turns, row);
                }
        } while (answer.more);
        for (size_t i = 0; i < count; i++)
                check_other_turn(turns, &others[i], ret_holds);
        return true;
}

/* If this host went down while it waited for the lock, its old request may still be in the queue, and may still be
 * granted. *ret_waits says whether there is such a request. Returns false if the cluster does not answer. */
static bool find_old_wait(struct turns *turns, bool *ret_waits)
{
        struct dlock_request request = { .operation = DLOCK_OP_QUEUE, .lock = turns->settings->lock, .consistent = 1 };
        struct dlock_answer answer;

        *ret_waits = false;
        if (!check_answer(turns, dlock_ask(turns->dlock, &request, &answer), &answer))
                return false;
        for (size_t i = 0; i < answer.count; i++)
                *ret_waits = *ret_waits || is_of_this_host(turns, &answer.rows[i]);
        return true;
}

/* If several hosts may reboot at a time, the hold of one unhealthy host does not stop the others. So they look for its
 * complaint, which is an exclusive request (slots is 0) in the queue. Returns false if the cluster does not answer. */
static bool find_complaint(struct turns *turns, const char **ret_complaint)
{
        const struct dlock_request request = { .operation = DLOCK_OP_QUEUE, .lock = turns->settings->lock };
        struct dlock_answer answer;

        *ret_complaint = NULL;
        if (!check_answer(turns, dlock_ask(turns->dlock, &request, &answer), &answer))
                return false;
        for (size_t i = 0; turns->settings->hosts > 1 && i < answer.count; i++)
                if (answer.rows[i].slots == 0 && is_reboot_turn(&answer.rows[i]))
                        *ret_complaint = phrase("%s is not healthy: %s", answer.rows[i].host, answer.rows[i].note);
        return true;
}

static void release(struct turns *turns, uint64_t token)
{
        struct dlock_answer answer;

        while (!check_answer(turns, dlock_release_token(turns->dlock, turns->settings->lock, token, &answer), &answer))
                (void)sleep(PAUSE_S);
        (void)unlink(REBOOT_PENDING);
}

/* --- before the reboot --- */

/* "reboot for linux-image-6.1.0-28-amd64, libc6" */
static const char *describe_need(void)
{
        _cleanup_fclose_ FILE *file = fopen(TURNS_REQUIRED ".pkgs", "re");
        char *note = phrase("reboot"), name[128];

        while (file && fscanf(file, "%127s", name) == 1)
                if (!strstr(note, name) && strlen(note) + strlen(name) + strlen(" for ") <= DLOCK_NOTE_MAX)
                        phrase_add(&note, "%s%s", strchr(note, ' ') ? ", " : " for ", name);
        sanitize_text(note);
        return note;
}

static bool window_is_open(const struct settings *settings)
{
        time_t now = time(NULL);
        struct tm local;

        tzset(); /* the host may be in another time zone since this process began */
        return localtime_r(&now, &local) &&
               reboot_window_is_open(settings, (unsigned)(local.tm_hour * 60 + local.tm_min));
}

/* Why this host is not healthy. NULL: it is. */
static const char *check_health(const struct turns *turns)
{
        return reboot_find_fault(CHECKS_DIRECTORY) ?: reboot_find_lag(turns->settings->lock);
}

/* NULL: the window is open, and a reboot interrupts nothing. */
static const char *find_reason_to_wait(const struct settings *settings)
{
        if (window_is_open(settings))
                return reboot_find_activity();
        return phrase("waits for %02u:%02u", settings->window_begin / 60, settings->window_begin % 60);
}

/* True if another host has the only turn. Its node may be down right now, so this host checks the majority only when
 * its own turn has come. */
static bool has_to_queue(const struct settings *settings, const struct holds *holds)
{
        return settings->hosts == 1 && holds->hosts_ahead > 0;
}

/* If something creates TURNS_REQUIRED at each boot, the host would reboot for ever. Returns a message in that case, and
 * otherwise NULL. */
static const char *find_reboot_loop(const struct turns *turns)
{
        unsigned count = record_futile_reboots(&turns->record, find_time_of_need());

        if (count == 0)
                return NULL;
        return phrase("stops rebooting: " TURNS_REQUIRED
                      " is back after %u reboots in a row. Find what "
                      "creates it, and remove it; \"dlock-reboot now\" reboots all the same",
                      count);
}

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
static const char *find_job_to_await(struct turns *turns)
{
        struct running running = { .host = turns->host, .node = "" };
        uint64_t now_ms = clock_boottime_ms(), patience_ms = turns->settings->patience_ms;
        struct dlock_answer answer;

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

/* Why this host itself is not ready for a reboot. NULL: it is. */
static const char *find_own_obstacle(struct turns *turns)
{
        /* Unfinished packages are normal while an installer runs, so they are not looked for then. But once an upgrade
         * has failed, the report must stay while apt tries again. */
        const char *reason = turns->apt_failed || !reboot_find_installer() ? reboot_find_unfinished_package() : NULL;

        turns->apt_failed = reason != NULL;
        /* O19: this does not pass by itself, so it is a problem even before the reboot is overdue. */
        if (reason) {
                turns->is_blocked = true;
                turns_report(turns->settings->patience_ms, phrase("the reboot %s", reason), REBOOT_DPKG_REPAIR);
                return reason;
        }
        if ((reason = reboot_find_activity()))
                return report_obstacle(turns, reason, turns->settings->patience_ms);
        if ((reason = reboot_find_fault(CHECKS_DIRECTORY)))
                return report_obstacle(turns, reason, FAULT_MS);
        reason = reboot_find_lag(turns->settings->lock);
        return reason ? report_obstacle(turns, reason, turns->settings->patience_ms) : NULL;
}

/* Why the other hosts do not allow a reboot. NULL: they do. "token" is that of this host's turn, or 0. */
static const char *find_cluster_obstacle(struct turns *turns, uint64_t token)
{
        const char *reason;
        struct holds holds;

        if (!review_holds(turns, &holds) || !find_complaint(turns, &reason))
                return report_obstacle(turns, phrase("%s", turns->status), turns->settings->patience_ms);
        if (holds.late) {
                (void)report_obstacle(turns, NULL, 0); /* the late host is a problem of its own */
                return holds.late;
        }
        if (holds.own_token != token)
                return "the turn of this host was taken away";
        if (!reason && !has_to_queue(turns->settings, &holds))
                reason = reboot_find_danger(holds.hosts_ahead);
        return reason ? report_obstacle(turns, reason, turns->settings->patience_ms) : NULL;
}

/* Returns why this host must not reboot now, or NULL if it may. It also keeps the report of the obstacle up to date. */
static const char *find_obstacle(struct turns *turns, uint64_t token)
{
        const char *reason = find_reboot_loop(turns);

        if (reason) {
                turns_report(0, "reboots are stopped, because it needs another one after each boot", NULL);
                return reason;
        }
        if (!window_is_open(turns->settings)) {
                /* No reboot may begin at this time of the day. But if an obstacle was reported, keep checking, so that
                 * the report ends when the obstacle does. */
                if (!turns->is_blocked)
                        (void)report_obstacle(turns, NULL, 0);
                else if (!find_own_obstacle(turns))
                        (void)report_obstacle(turns, reboot_find_danger(0), turns->settings->patience_ms);
                return find_reason_to_wait(turns->settings);
        }
        reason = find_own_obstacle(turns) ?: find_cluster_obstacle(turns, token);
        /* These checks can take minutes, so the window may have closed, or other work may have begun. */
        if (!reason)
                reason = find_reason_to_wait(turns->settings);
        if (reason)
                return reason;
        reason = find_job_to_await(turns);
        if (reason)
                (void)report_obstacle(turns, NULL, 0);
        return reason;
}

/* Waits up to PAUSE_S for the answer to the submitted request. Returns false if none has come. */
static bool await_answer(struct dlock *dlock, struct dlock_answer *ret_answer)
{
        struct pollfd ready = { .fd = dlock_get_fd(dlock), .events = POLLIN };
        uint64_t end = clock_monotonic_ms() + UINT64_C(1000) * PAUSE_S;

        for (uint64_t now; (now = clock_monotonic_ms()) < end;) {
                (void)dlock_process(dlock);
                if (dlock_next(dlock, ret_answer) == 1)
                        return true;
                (void)poll(&ready, 1, (int)MIN(end - now, (uint64_t)dlock_get_timeout(dlock)));
        }
        return false;
}

/* A rule has refused the lock, as turns->status says. Returns when it no longer does, or the reboot is cancelled. */
static void wait_for_rule(struct turns *turns)
{
        const struct dlock_request request = { .operation = DLOCK_OP_TEST_RULE, .lock = turns->settings->lock };
        struct dlock_answer answer;

        do {
                PHRASE_SCOPE;

                (void)report_obstacle(turns, turns->status, 0);
                (void)sleep(1);
        } while (is_needed() && dlock_ask(turns->dlock, &request, &answer) == 0 && DLOCK_IS_FORBIDDEN(&answer));
}

/* Waits in the queue of the lock, and meanwhile checks whether a holder is late or was removed. Returns the token of
 * the grant, or 0 if the caller should try again. */
static uint64_t wait_for_turn(struct turns *turns)
{
        struct dlock_request request = { .operation = DLOCK_OP_PREEMPT,
                                         .lock = turns->settings->lock,
                                         .note = describe_need(),
                                         .slots = turns->settings->hosts,
                                         .wait_ms = DLOCK_WAIT_FOREVER };
        struct dlock_answer answer = { .outcome = DLOCK_UNKNOWN };
        int64_t id;

        log_status(turns, "waits for its turn");
        id = dlock_submit(turns->dlock, &request);
        while (id > 0 && !await_answer(turns->dlock, &answer)) {
                struct holds holds;
                PHRASE_SCOPE;

                (void)report_obstacle(turns, NULL, 0);
                if (review_holds(turns, &holds))
                        log_status(turns, holds.late ?: "waits for its turn");
        }
        if (!check_answer(turns, id < 0 ? (int)id : 0, &answer) || answer.outcome != DLOCK_YES) {
                if (DLOCK_IS_FORBIDDEN(&answer))
                        wait_for_rule(turns);
                else
                        (void)sleep(PAUSE_S);
                return 0;
        }
        turns->record.token = answer.token;
        return answer.token;
}

static int mark_reboot_pending(void)
{
        int fd = open(REBOOT_PENDING, O_WRONLY | O_CREAT | O_CLOEXEC, 0644);

        return fd < 0 ? -errno : close(fd);
}

/* Stores this host's patience with its hold, so that all hosts agree on when it is overdue. A cluster with older nodes
 * refuses the request, and the default applies. */
static void publish_patience(struct turns *turns, uint64_t token)
{
        char state[NOTE_BYTES];
        struct dlock_request request = {
                .operation = DLOCK_OP_STATE, .lock = turns->settings->lock, .token = token, .state = state
        };
        struct dlock_answer answer;

        note_format_patience(turns->settings->patience_ms, state);
        if (turns->settings->patience_ms != LIMIT_REBOOT_PATIENCE_MS)
                (void)dlock_ask(turns->dlock, &request, &answer);
}

/* Returns only if the reboot cannot begin. Otherwise systemd ends this process, and the lock stays held. */
static void reboot_now(struct turns *turns)
{
        struct record record = record_add_reboot(turns->record, find_time_of_need(), (uint64_t)time(NULL));
        int r = record_save(&record);

        /* Without its record a host could reboot for ever. But a person may want a reboot to repair the disk. */
        if (r < 0 && !exists(TURNS_NOW)) {
                log_status(turns, phrase("cannot write to its state directory: %s", strerror(-r)));
                (void)report_obstacle(turns, turns->status, 0);
                return;
        }
        log_status(turns, "reboots now");
        if (system("systemctl reboot") == 0) /* NOLINT(cert-env33-c): a fixed command */
                for (;;)
                        (void)pause();
        (void)record_save(&turns->record);
        log_status(turns, "systemctl cannot reboot this host");
        (void)report_obstacle(turns, turns->status, 0);
}

/* Gets the turn and reboots, unless there is an obstacle. "token" is 0 unless this host has its turn already. */
static void try_reboot(struct turns *turns, uint64_t token)
{
        const char *reason = find_obstacle(turns, token);

        if (!reason && token == 0) {
                token = wait_for_turn(turns);
                if (token == 0)
                        return;
                publish_patience(turns, token);
                (void)sleep(NOTICE_LOSS_S);
                /* Check again: the wait may have been long, and another host may have been lost just now. */
                reason = find_obstacle(turns, token);
        }
        if (!reason && is_needed()) {
                if (mark_reboot_pending() == 0)
                        reboot_now(turns);
                else
                        log_status(turns, "cannot write " REBOOT_PENDING);
        }
        if (token != 0)
                release(turns, token);
        if (reason)
                log_status(turns, reason);
        if (is_needed())
                (void)sleep(PAUSE_S);
}

/* --- after the reboot --- */

/* Asks for the lock again, with the problem as the note. The request waits behind this host's own hold for COMPLAINT_S,
 * and "dlockctl show" lists it. It is exclusive, so hosts behind it cannot share the lock either. Returns false if it
 * is granted, which means that an operator has broken this host's hold. */
static bool publish_complaint(struct turns *turns, const char *problem)
{
        const struct dlock_request request = { .operation = DLOCK_OP_PREEMPT,
                                               .lock = turns->settings->lock,
                                               .wait_ms = COMPLAINT_S * 1000,
                                               .note = problem };
        struct dlock_answer answer;
        int r = dlock_ask(turns->dlock, &request, &answer);

        if (!check_answer(turns, r, &answer))
                (void)sleep(PAUSE_S);
        else if (answer.outcome == DLOCK_YES)
                release(turns, answer.token);
        return r < 0 || answer.outcome != DLOCK_YES;
}

struct complaint {
        struct turns *turns;
        atomic_bool is_over;
};

static void *repeat_complaint(void *context)
{
        struct complaint *complaint = context;

        while (publish_complaint(complaint->turns, complaint->turns->problem) && !atomic_load(&complaint->is_over))
                ;
        return NULL;
}

/* Checks a host again that was unhealthy. That can take minutes, and others must not reboot meanwhile. So a thread
 * repeats the complaint until the checks have ended. Only that thread uses turns->dlock in this time. */
static const char *recheck_health(struct turns *turns)
{
        struct complaint complaint = { .turns = turns };
        pthread_t thread;
        bool has_thread = pthread_create(&thread, NULL, repeat_complaint, &complaint) == 0;
        const char *problem = check_health(turns);

        atomic_store(&complaint.is_over, true);
        if (has_thread)
                (void)pthread_join(thread, NULL);
        else
                (void)repeat_complaint(&complaint);
        return problem;
}

static void end_turn(struct turns *turns, uint64_t token)
{
        const char *problem = *turns->problem ? recheck_health(turns) : check_health(turns);

        (void)snprintf(turns->problem, sizeof(turns->problem), "%s", problem ? problem : "");
        sanitize_text(turns->problem);
        if (!problem)
                release(turns, token);
        log_status(turns, problem ? turns->problem : "is back: the next host may reboot");
}

/* --- the client id, and the main loop --- */

/* A random constant. It hides the id of the machine itself. */
#define APPLICATION SD_ID128_MAKE(fd, 24, 96, 06, ed, bd, 47, 8c, 87, 66, 37, 37, aa, 1f, 10, 1f)

static int read_machine_id(struct turns *turns, char error[SETTINGS_ERROR_BYTES])
{
        char digits[SD_ID128_STRING_MAX];
        sd_id128_t id;
        int r = sd_id128_get_machine_app_specific(APPLICATION, &id);

        if (r < 0) {
                (void)snprintf(error, SETTINGS_ERROR_BYTES, "this host has no machine id: %s", strerror(-r));
                return r;
        }
        client_id_of_reboot(REBOOT_BY_MACHINE, sd_id128_to_string(id, digits), turns->machine);
        return 0;
}

/* This is called in each round, because a host may get its name late in the boot, and may get a node at any time. */
static void read_name_and_keys(struct turns *turns)
{
        char key[DIGEST_TEXT_BYTES];

        (void)gethostname(turns->host, sizeof(turns->host));
        (void)unsetenv("STATE_DIRECTORY"); /* the nodes' settings must not use this service's directory */
        turns->key_count = 0;
        for (unsigned number = 0; turns->key_count < KEYS_MAX && host_next_key(CONFIG_DIRECTORY, &number, key);
             number++)
                client_id_of_reboot(REBOOT_BY_KEY, key, turns->keys[turns->key_count++]);
}

static int open_client(struct turns *turns, const char *client, char error[SETTINGS_ERROR_BYTES])
{
        int r;

        turns->dlock = dlock_free(turns->dlock);
        (void)snprintf(turns->client, sizeof(turns->client), "%s", client);
        r = dlock_new(&turns->dlock, NULL, error, SETTINGS_ERROR_BYTES);
        return r < 0 ? r : dlock_set_client(turns->dlock, client);
}

/* Chooses the client id. If this host has a turn, it keeps the id of that hold. Otherwise it takes a key only if that
 * belongs to a member, because other hosts break the turns of nodes that are not members. */
static const char *choose_client_id(const struct turns *turns, const struct holds *holds)
{
        if (holds->own_token != 0)
                return holds->client;
        for (size_t i = 0; i < turns->key_count; i++) {
                enum node_state state = find_node_state(turns->dlock, turns->keys[i]);

                if (state == NODE_LINKED || state == NODE_AWAY)
                        return turns->keys[i];
        }
        return turns->machine;
}

static void log_and_pause(struct turns *turns, const char *reason)
{
        log_status(turns, reason);
        (void)sleep(PAUSE_S);
}

int reboot_take_turns(const struct settings *settings, char error[SETTINGS_ERROR_BYTES])
{
        struct turns turns = { .settings = settings };
        int r = read_machine_id(&turns, error);

        record_load(&turns.record);
        if (r == 0)
                r = open_client(&turns, turns.machine, error);
        if (r == 0)
                trouble_end(TURNS_TROUBLE); /* main.c may have reported wrong settings */
        while (r == 0) {
                struct holds holds;
                const char *client;
                bool has_old_wait;
                PHRASE_SCOPE;

                read_name_and_keys(&turns);
                if (!find_old_wait(&turns, &has_old_wait) || !review_holds(&turns, &holds)) {
                        (void)report_obstacle(&turns, turns.status, settings->patience_ms);
                        (void)sleep(PAUSE_S);
                        continue;
                }
                /* No further reboot is needed, so the series of reboots in a row has ended. */
                if (holds.own_token == 0 && !is_needed() && turns.record.in_a_row != 0) {
                        turns.record.in_a_row = 0;
                        (void)record_save(&turns.record);
                }
                if (!is_needed())
                        (void)report_obstacle(&turns, NULL, 0);
                client = choose_client_id(&turns, &holds);
                if (strcmp(turns.client, client) != 0)
                        r = open_client(&turns, client, error);
                else if (holds.own_token != 0 && !exists(REBOOT_PENDING))
                        end_turn(&turns, holds.own_token);
                else if (has_old_wait)
                        log_and_pause(&turns, "waits until its old place in the queue expires");
                else if (is_needed())
                        try_reboot(&turns, holds.own_token);
                else if (holds.own_token != 0)
                        release(&turns, holds.own_token); /* nobody wants the reboot any more */
                else if (holds.late || holds.twin)
                        log_and_pause(&turns, holds.late ?: holds.twin);
                else
                        break;
        }
        turns.dlock = dlock_free(turns.dlock);
        free(turns.status);
        return r;
}
