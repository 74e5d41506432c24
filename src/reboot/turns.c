/* turns.c - makes the hosts take turns at rebooting. A host's "turn" is its hold of the reboot lock. If several hosts
 * may reboot at a time (settings->hosts), they share the lock. One reboot has these steps:
 *
 * 1. try_reboot checks for an "obstacle", which is a reason why this host must not reboot now (obstacle.c).
 * 2. It waits for the lock, checks again, and reboots. The hold has no lease, so it outlives the reboot.
 * 3. After the boot, a new process finds the hold of this host (holders.c).
 * 4. end_turn_if_healthy releases the lock. While the host is unhealthy, it keeps the lock, and tells the others why in
 *    a "complaint". That is a request in the lock's queue, with the reason as its note.
 *
 * A file, the "record", counts the recent reboots, so that a host does not reboot for ever (record.c).
 *
 * The main loop is reboot_take_turns, at the end. Each pass reads the lock anew, and takes the step that is due. */
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <string.h>
#include <sys/stat.h>
#include <systemd/sd-daemon.h>
#include <time.h>

#include "base/alloc.h"
#include "base/cleanup.h"
#include "base/diag.h"
#include "base/os/clock.h"
#include "base/phrase.h"
#include "base/sanitize.h"
#include "format/mark.h"
#include "format/note.h"
#include "health.h"
#include "internal.h"
#include "nodes.h"
#include "trouble/report.h"

/* This file is created just before the reboot, which deletes it. So a host that holds the lock and lacks the file is
 * taken to have rebooted. */
#define REBOOT_PENDING MARK_REBOOT
/* The time between two attempts. */
#define PAUSE_S 10
/* Nodes notice within 5 seconds that a host is lost (TCP_USER_TIMEOUT in net/stream.c). */
#define NOTICE_LOSS_S 6
/* How long one complaint stays in the queue. */
#define COMPLAINT_S 10

static bool exists(const char *path)
{
        return access(path, F_OK) == 0;
}

bool turns_create_file(const char *path)
{
        int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0644);

        return fd >= 0 && close(fd) == 0;
}

bool reboot_is_needed(void)
{
        return exists(TURNS_REQUIRED) || exists(TURNS_NOW);
}

/* Returns when a package has asked for the reboot. A time soon after the last reboot is a sign of a reboot loop. The
 * request of a person must never look like that, so it gets UINT64_MAX. */
uint64_t reboot_find_time_of_need(void)
{
        struct stat status;

        return exists(TURNS_NOW) || stat(TURNS_REQUIRED, &status) < 0 ? UINT64_MAX : (uint64_t)status.st_mtime;
}

void turns_log_status(struct turns *turns, const char *text)
{
        (void)sd_notifyf(0, "STATUS=%s", text);
        if (turns->logged_status && strcmp(turns->logged_status, text) == 0)
                return;
        diag_notice("%s", text);
        free(turns->logged_status);
        turns->logged_status = alloc_text(text, strlen(text));
}

static void log_and_pause(struct turns *turns, const char *reason)
{
        turns_log_status(turns, reason);
        (void)sleep(PAUSE_S);
}

const char *turns_describe_failure(const struct turns *turns, int r, const struct dlock_answer *answer)
{
        if (r == 0 && (answer->outcome == DLOCK_YES || answer->outcome == DLOCK_NO))
                return NULL;
        if (r == 0 && DLOCK_IS_FORBIDDEN(answer))
                return phrase("%s: refused: %s", answer->lock, answer->reason);
        return phrase("dlock does not answer: %s", r < 0 ? dlock_get_error(turns->dlock) : answer->reason);
}

/* Repeats the release until the cluster answers. */
static void release_turn(struct turns *turns, uint64_t token)
{
        for (;;) {
                PHRASE_SCOPE;
                struct dlock_answer answer;
                const int r = dlock_release_token(turns->dlock, turns->settings->lock, token, &answer);
                const char *failure = turns_describe_failure(turns, r, &answer);

                if (!failure)
                        break;
                log_and_pause(turns, failure);
        }
        (void)unlink(REBOOT_PENDING);
}

/* --- before the reboot --- */

/* Returns the note for the hold, such as "reboot for linux-image-6.1.0-28-amd64, libc6". */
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

/* A rule has refused the lock. Returns when it no longer does, or the reboot is cancelled. */
static void wait_for_rule(struct turns *turns, const char *refusal)
{
        const struct dlock_request request = { .operation = DLOCK_OP_TEST_RULE, .lock = turns->settings->lock };
        struct dlock_answer answer;

        do {
                PHRASE_SCOPE;

                obstacle_report_if_overdue(turns, refusal, 0);
                (void)sleep(1);
        } while (reboot_is_needed() && dlock_ask(turns->dlock, &request, &answer) == 0 && DLOCK_IS_FORBIDDEN(&answer));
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

        turns_log_status(turns, "waits for its turn");
        const int64_t id = dlock_submit(turns->dlock, &request);
        while (id > 0 && !await_answer(turns->dlock, &answer)) {
                struct holders holders;
                PHRASE_SCOPE;

                obstacle_withdraw_report(turns);
                const char *problem = holders_review(turns, &holders) ?: holders.late_message;
                turns_log_status(turns, problem ?: "waits for its turn");
        }

        const char *failure = turns_describe_failure(turns, id < 0 ? (int)id : 0, &answer);
        if (failure)
                turns_log_status(turns, failure);
        else if (answer.outcome == DLOCK_YES)
                return answer.token;
        if (DLOCK_IS_FORBIDDEN(&answer))
                wait_for_rule(turns, failure);
        else
                (void)sleep(PAUSE_S);
        return 0;
}

/* The setting "patience" says how long this host may stay away. This stores it with the hold, so that all hosts agree
 * on when it is late. A cluster with older nodes refuses the request, and the default applies. */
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

/* Returns why the reboot cannot begin. If it begins, systemd ends this process, and the lock stays held. */
static const char *reboot_now(struct turns *turns)
{
        struct record record = record_add_reboot(turns->record, reboot_find_time_of_need(), (uint64_t)time(NULL));
        int r = record_save(&record);

        /* Without its record a host could reboot for ever. But a person may want a reboot to repair the disk. */
        if (r < 0 && !exists(TURNS_NOW))
                return phrase("cannot write to its state directory: %s", strerror(-r));
        turns_log_status(turns, "reboots now");
        if (system("systemctl reboot") == 0) /* NOLINT(cert-env33-c): a fixed command */
                for (;;)
                        (void)pause();
        (void)record_save(&turns->record); /* the attempt does not count as a reboot */
        return "systemctl cannot reboot this host";
}

/* Gets the turn and reboots, unless there is an obstacle. "token" is 0 unless this host has its turn already. */
static void try_reboot(struct turns *turns, uint64_t token)
{
        const char *obstacle = obstacle_check_and_report(turns, token);

        if (!obstacle && token == 0) {
                token = wait_for_turn(turns);
                if (token == 0)
                        return;
                turns->record.token = token;
                publish_patience(turns, token);
                (void)sleep(NOTICE_LOSS_S);
                /* Check again: the wait may have been long, and another host may have been lost just now. */
                obstacle = obstacle_check_and_report(turns, token);
        }
        if (!obstacle && reboot_is_needed()) {
                if (turns_create_file(REBOOT_PENDING)) {
                        const char *failure = reboot_now(turns);

                        turns_log_status(turns, failure);
                        obstacle_report_if_overdue(turns, failure, 0);
                } else {
                        turns_log_status(turns, "cannot write " REBOOT_PENDING);
                }
        }

        /* No reboot has begun. Give the turn back, so that other hosts can reboot before the next attempt. */
        if (token != 0)
                release_turn(turns, token);
        if (obstacle)
                turns_log_status(turns, obstacle);
        if (reboot_is_needed())
                (void)sleep(PAUSE_S);
}

/* --- after the reboot --- */

/* Returns why this host is not healthy, or NULL if it is. */
static const char *check_health(const struct turns *turns)
{
        return reboot_find_fault(CHECKS_DIRECTORY) ?: reboot_find_lag(turns->settings->lock);
}

/* Keeps a complaint in the queue until turns->is_rechecking is false. Each complaint waits behind this host's own hold,
 * and times out after COMPLAINT_S. It is an exclusive request, so hosts behind it cannot share the lock either. */
static void *complain(void *context)
{
        struct turns *turns = context;
        const struct dlock_request complaint = { .operation = DLOCK_OP_PREEMPT,
                                                 .lock = turns->settings->lock,
                                                 .wait_ms = COMPLAINT_S * 1000,
                                                 .note = turns->health_problem };

        do {
                PHRASE_SCOPE;
                struct dlock_answer answer;
                const int r = dlock_ask(turns->dlock, &complaint, &answer);
                const char *failure = turns_describe_failure(turns, r, &answer);

                if (failure) {
                        log_and_pause(turns, failure);
                } else if (answer.outcome == DLOCK_YES) {
                        /* An operator has broken this host's hold, so that the other hosts can go on. */
                        release_turn(turns, answer.token);
                        break;
                }
        } while (atomic_load(&turns->is_rechecking));
        return NULL;
}

/* The health checks can take minutes, and the complaint must stay in the queue meanwhile. So a thread complains, and
 * has turns->dlock to itself. This returns when the last complaint has timed out, so the caller needs no pause. */
static const char *check_health_while_complaining(struct turns *turns)
{
        pthread_t thread;

        atomic_store(&turns->is_rechecking, true);
        bool has_thread = pthread_create(&thread, NULL, complain, turns) == 0;
        const char *problem = check_health(turns);

        atomic_store(&turns->is_rechecking, false);
        if (has_thread)
                (void)pthread_join(thread, NULL);
        else
                (void)complain(turns);
        return problem;
}

/* Checks the health once. An unhealthy host keeps its turn and stores its problem, and the main loop calls this
 * again. */
static void end_turn_if_healthy(struct turns *turns, uint64_t token)
{
        const bool was_unhealthy = *turns->health_problem != '\0';
        const char *problem = was_unhealthy ? check_health_while_complaining(turns) : check_health(turns);

        (void)snprintf(turns->health_problem, sizeof(turns->health_problem), "%s", problem ? problem : "");
        sanitize_text(turns->health_problem);
        if (!problem)
                release_turn(turns, token);
        turns_log_status(turns, problem ? turns->health_problem : "is back: the next host may reboot");
}

/* --- the main loop --- */

/* Replaces the handle by one with this client id. */
static int open_client(struct turns *turns, const char *client, char error[SETTINGS_ERROR_BYTES])
{
        turns->dlock = dlock_free(turns->dlock);
        const int r = dlock_new(&turns->dlock, NULL, error, SETTINGS_ERROR_BYTES);
        return r < 0 ? r : dlock_set_client(turns->dlock, client);
}

int reboot_take_turns(const struct settings *settings, char error[SETTINGS_ERROR_BYTES])
{
        struct turns turns = { .settings = settings };
        int r = holders_read_machine_id(&turns, error);

        record_load(&turns.record);
        if (r == 0)
                r = open_client(&turns, turns.machine_client, error);
        if (r == 0)
                trouble_end(TURNS_TROUBLE); /* main.c may have reported wrong settings */
        while (r == 0) {
                struct holders holders;
                bool has_old_wait; /* an earlier process of this host has left a request in the queue */
                PHRASE_SCOPE;

                /* A host may get its name late in the boot, and may get a node at any time. */
                holders_read_name_and_keys(&turns);
                const char *failure = holders_find_old_wait(&turns, &has_old_wait) ?: holders_review(&turns, &holders);
                if (failure) {
                        turns_log_status(&turns, failure);
                        obstacle_report_if_overdue(&turns, failure, settings->patience_ms);
                        (void)sleep(PAUSE_S);
                        continue;
                }

                const bool has_turn = holders.own_token != 0;
                if (!has_turn && !reboot_is_needed())
                        record_end_streak(&turns.record); /* this host is in no reboot loop */
                if (!reboot_is_needed())
                        obstacle_withdraw_report(&turns);

                /* The client id shows others whose turn it is. It is made from the key of this host's node, or else
                 * from the machine id. So it changes when the host joins or leaves the cluster. */
                const char *client = holders_choose_client(&turns, &holders);
                /* Another holder is late, or is a twin: it has the same name or machine id as this host. The process
                 * then keeps running, so that "systemctl status" shows the warning. */
                const char *warning = holders.late_message ?: holders.twin_message;

                if (strcmp(dlock_get_client(turns.dlock), client) != 0)
                        r = open_client(&turns, client, error);
                else if (has_turn && !exists(REBOOT_PENDING)) /* this host has rebooted */
                        end_turn_if_healthy(&turns, holders.own_token);
                else if (has_old_wait)
                        log_and_pause(&turns, "waits until its old place in the queue expires");
                else if (reboot_is_needed())
                        try_reboot(&turns, holders.own_token);
                else if (has_turn) /* nobody wants the reboot any more */
                        release_turn(&turns, holders.own_token);
                else if (warning)
                        log_and_pause(&turns, warning);
                else
                        break;
        }
        turns.dlock = dlock_free(turns.dlock);
        free(turns.logged_status);
        return r;
}
