/* turns.c - the main loop of dlock-reboot. A host's "turn" is its hold of the reboot lock. One reboot goes like this:
 *
 * 1. The host checks for an "obstacle", which is a reason why it must not reboot now.
 * 2. It waits for its turn, checks again, creates the file REBOOT_PENDING in /run, and reboots. The hold has no lease,
 *    so it outlives the reboot. The file does not.
 * 3. After the boot, a new process finds the hold without the file. It releases the lock once the host is healthy.
 *
 * The process may be restarted at any point. So each pass of the loop reads the situation anew, chooses one step, and
 * takes it. A "failure" or "obstacle" is a text for people that lives until the end of the pass, or NULL for none. */
#include "turns.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "base/phrase.h"
#include "comeback.h"
#include "holders.h"
#include "need.h"
#include "obstacle.h"
#include "own_turn.h"
#include "report/reservation.h"
#include "status.h"
#include "trouble/report.h"

/* Nodes notice within 5 seconds that a host is lost (TCP_USER_TIMEOUT in net/stream.c). */
#define NOTICE_LOSS_S 6
/* For each request about the rule of the lock. */
#define RULE_ANSWER_MS 5000

/* What lasts from one pass to the next. Each of the last three is changed only by the file of its name. */
struct turns {
        struct this_host self; /* settings, connection, names, and a "record" on disk that counts recent reboots */
        struct obstacle_memory obstacles; /* what the last check for obstacles has seen */
        struct stall stall;               /* the report to people about a reboot that has been needed for a day */
        struct comeback comeback;         /* the result of the last health check after the reboot */
};

/* What one pass has read from the cluster. */
struct situation {
        struct holders holders; /* who holds the reboot lock */
        bool has_turn;          /* this host does, under holders.own_token */
        bool has_old_wait;      /* an earlier process of this host has left a request in the queue */
        const char *warning;    /* another holder is late, or has the name or machine id of this host; or NULL */
};

enum step {
        STEP_CHANGE_CLIENT,
        STEP_CHECK_HEALTH,
        STEP_AWAIT_OLD_WAIT,
        STEP_ACQUIRE_AND_REBOOT,
        STEP_REBOOT,
        STEP_RELEASE,
        STEP_WARN,
        STEP_EXIT,
};

/* --- the reboot --- */

/* The services of this host name the text as the cause of their move. A full /run must not prevent the reboot, so the
 * file may stay empty. */
static bool mark_reboot_as_pending(void)
{
        _cleanup_close_ int fd = open(REBOOT_PENDING, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644);

        if (fd < 0)
                return false;
        (void)dprintf(fd, "%s\n", need_describe());
        return true;
}

/* Returns why the reboot cannot begin. If it begins, systemd ends this process, and the lock stays held. */
static const char *reboot_now(const struct record *old_record)
{
        struct record record = record_add_reboot(*old_record, need_find_time(), (uint64_t)time(NULL));
        int r = record_save(&record);

        /* Without its record a host could reboot for ever. But a person may want a reboot to repair the disk. */
        if (r < 0 && !need_is_of_person())
                return phrase("cannot write to its state directory: %s", strerror(-r));
        status_show("reboots now");
        if (system("systemctl reboot") == 0) /* NOLINT(cert-env33-c): a fixed command */
                for (;;)
                        (void)pause();
        (void)record_save(old_record); /* the attempt does not count as a reboot */
        return "systemctl cannot reboot this host";
}

/* Returns only if the reboot cannot begin, after it has said why. */
static void mark_and_reboot(struct turns *turns)
{
        if (!mark_reboot_as_pending()) {
                status_show("cannot write " REBOOT_PENDING);
                return;
        }
        const char *failure = reboot_now(&turns->self.record);
        status_show(failure);
        stall_report_if_overdue(&turns->stall, failure, /* after_ms= */ 0);
}

static void pause_before_next_attempt(void)
{
        if (need_exists())
                (void)sleep(PAUSE_S);
}

/* This host has its turn. It either reboots, and this does not return, or it gives the turn back. */
static void reboot_or_release(struct turns *turns, uint64_t token)
{
        /* Check again: the wait may have been long, and another host may have been lost just now. */
        const char *obstacle = obstacle_check_and_report(&turns->self, token, &turns->obstacles, &turns->stall);

        if (!obstacle && need_exists())
                mark_and_reboot(turns);

        /* No reboot has begun. Let other hosts reboot before the next attempt. */
        own_turn_release(&turns->self, token);
        if (obstacle)
                status_show(obstacle);
        pause_before_next_attempt();
}

static void acquire_and_reboot(struct turns *turns)
{
        const char *obstacle =
                obstacle_check_and_report(&turns->self, /* token= */ 0, &turns->obstacles, &turns->stall);
        uint64_t token;

        if (obstacle) {
                status_show(obstacle);
                pause_before_next_attempt();
                return;
        }
        if (!own_turn_acquire(&turns->self, &turns->stall, &token))
                return;
        turns->self.record.token = token;
        own_turn_publish_patience(&turns->self, token);
        (void)sleep(NOTICE_LOSS_S);
        reboot_or_release(turns, token);
}

/* --- the main loop --- */

/* Replaces the handle by one with this client id. */
static int open_client(struct this_host *self, const char *client, char error[SETTINGS_ERROR_BYTES])
{
        self->dlock = dlock_free(self->dlock);
        const int r = dlock_new(&self->dlock, NULL, error, SETTINGS_ERROR_BYTES);
        return r < 0 ? r : dlock_set_client(self->dlock, client);
}

/* Keeps other users from the lock, who could otherwise hold up all reboots (ADD-ONS.md V30). A guest is refused, and
 * goes on, because the members set the rule. Returns a failure if the cluster does not answer. */
static const char *reserve_lock(const struct this_host *self)
{
        const struct reservation result = reservation_make(self->dlock, RULE_ANSWER_MS, self->settings->lock, "root");

        return result.outcome == RESERVATION_UNKNOWN ? result.failure : nullptr;
}

/* Returns NULL if the cluster has answered, and otherwise says what failed. */
static const char *read_situation(const struct this_host *self, struct situation *ret_situation)
{
        struct holders holders;
        bool has_old_wait;
        const char *failure = holders_find_old_wait(self, &has_old_wait);

        if (!failure)
                failure = holders_read_and_prune(self, &holders);
        if (!failure)
                failure = reserve_lock(self);
        if (failure)
                return failure;
        *ret_situation = (struct situation){
                .holders = holders,
                .has_turn = holders.own_token != 0,
                .has_old_wait = has_old_wait,
                .warning = holders.late_message ?: holders.twin_message,
        };
        return NULL;
}

static enum step choose_step(const struct this_host *self, const struct situation *situation, const char *wanted_client)
{
        /* The client id shows others whose turn it is. It is made from the key of this host's node, or else from the
         * machine id. So it changes when the host joins or leaves the cluster. */
        if (strcmp(dlock_get_client(self->dlock), wanted_client) != 0)
                return STEP_CHANGE_CLIENT;
        /* The file has gone, so this host has rebooted. */
        if (situation->has_turn && access(REBOOT_PENDING, F_OK) != 0)
                return STEP_CHECK_HEALTH;
        /* The old request may still be granted, so this host must not queue a second one. */
        if (situation->has_old_wait)
                return STEP_AWAIT_OLD_WAIT;
        if (need_exists())
                return situation->has_turn ? STEP_REBOOT : STEP_ACQUIRE_AND_REBOOT;
        /* Nobody wants the reboot any more. */
        if (situation->has_turn)
                return STEP_RELEASE;
        /* The process keeps running, so that "systemctl status" shows the warning. */
        if (situation->warning)
                return STEP_WARN;
        return STEP_EXIT;
}

/* Returns 0 if another pass must follow, 1 if nothing is left to do, or -errno. */
static int run_pass(struct turns *turns, char error[SETTINGS_ERROR_BYTES])
{
        PHRASE_SCOPE;
        struct this_host *self = &turns->self;
        struct situation situation;

        /* A host may get its name late in the boot, and may get a node at any time. */
        this_host_read_name_and_keys(self);
        const char *failure = read_situation(self, &situation);
        if (failure) {
                status_show(failure);
                stall_report_if_overdue(&turns->stall, failure, self->settings->patience_ms);
                (void)sleep(PAUSE_S);
                return 0;
        }
        if (!situation.has_turn && !need_exists())
                record_end_streak(&self->record); /* This host is in no reboot loop. */
        if (!need_exists())
                stall_withdraw(&turns->stall);

        const char *wanted_client = holders_choose_client(self, &situation.holders);
        switch (choose_step(self, &situation, wanted_client)) {
        case STEP_CHANGE_CLIENT:
                return open_client(self, wanted_client, error);
        case STEP_CHECK_HEALTH:
                comeback_release_if_healthy(&turns->comeback, self, situation.holders.own_token);
                break;
        case STEP_AWAIT_OLD_WAIT:
                status_show_and_pause("waits until its old place in the queue expires");
                break;
        case STEP_ACQUIRE_AND_REBOOT:
                acquire_and_reboot(turns);
                break;
        case STEP_REBOOT:
                reboot_or_release(turns, situation.holders.own_token);
                break;
        case STEP_RELEASE:
                own_turn_release(self, situation.holders.own_token);
                break;
        case STEP_WARN:
                status_show_and_pause(situation.warning);
                break;
        case STEP_EXIT:
                return 1;
        }
        return 0;
}

int reboot_take_turns(const struct settings *settings, char error[SETTINGS_ERROR_BYTES])
{
        struct turns turns = { .self.settings = settings };
        int r = this_host_read_machine_id(&turns.self, error);

        record_load(&turns.self.record);
        if (r == 0)
                r = open_client(&turns.self, turns.self.machine_client, error);
        if (r == 0)
                trouble_end(STALL_TROUBLE); /* main.c may have reported wrong settings */
        while (r == 0)
                r = run_pass(&turns, error);

        (void)dlock_free(turns.self.dlock);
        status_forget();
        return r < 0 ? r : 0;
}
