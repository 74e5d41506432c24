/* internal.h - the state and the functions that turns.c, holders.c and obstacle.c share.
 *
 * A host's "turn" is its hold of the reboot lock. All texts that these functions return are phrases or literals. */
#pragma once

#include <limits.h>
#include <stdatomic.h>

#include "dlock.h"
#include "record.h"
#include "turns.h"

/* The owner of the host puts commands here that check its health. */
#define CHECKS_DIRECTORY "/etc/dlock/reboot.d"
/* The most nodes of this host whose keys are read. */
#define KEYS_MAX 16

/* The state of the program. Its texts are copies, because phrases are freed after each pass of the main loop. */
struct turns {
        const struct settings *settings;
        struct dlock *dlock;
        struct record record;
        char *logged_status;                     /* the last line that was logged, or NULL */
        char health_problem[DLOCK_NOTE_MAX + 1]; /* the result of the last check after the reboot; "": none was found */
        atomic_bool is_rechecking;               /* the next check runs, while a thread publishes that result */

        /* holders.c recognizes the holds of this host by its name, and by the client ids that it may have used. */
        char host[HOST_NAME_MAX + 1];
        char key_clients[KEYS_MAX][DLOCK_CLIENT_MAX + 1]; /* one from the key of each node on this host */
        size_t key_count;
        char machine_client[DLOCK_CLIENT_MAX + 1]; /* one from the machine id */

        /* obstacle.c keeps these between its checks. */
        int64_t needed_since;     /* the wall time in seconds from which a reboot is needed; 0: it has not looked yet */
        bool must_recheck_report; /* an obstacle is reported, so the checks go on outside the reboot window */
        bool apt_failed;          /* the last check has found an unfinished package */
        uint64_t jobs_since_ms, jobs_seen_at_ms; /* when a job first and last kept this host from rebooting; 0: never */
};

/* --- turns.c --- */

bool reboot_is_needed(void);
/* Returns when the reboot was asked for. If a person has asked, it returns UINT64_MAX, so that the reboot never counts
 * as part of a loop. */
uint64_t reboot_find_time_of_need(void);
/* Shows the text in "systemctl status", and logs it unless it repeats the last one. */
void turns_log_status(struct turns *turns, const char *text);
/* Takes the results of a call of libdlock. Returns NULL if the answer is yes or no, and otherwise says what failed. */
const char *turns_describe_failure(const struct turns *turns, int r, const struct dlock_answer *answer);

/* --- holders.c --- */

/* The holders of the reboot lock, as far as they matter to this host. */
struct holders {
        uint64_t own_token;       /* the token of this host's turn; 0: it has none */
        const char *own_client;   /* the client id of that turn */
        unsigned hosts_ahead;     /* the other holders that got the lock before this host. Some may still be up */
        const char *twin_message; /* NULL, unless another host with this machine id or name has a turn */
        const char *late_message; /* NULL, unless a host has been away for too long */
};

/* Sets machine_client. Returns 0, or -errno with a line for people in "error". */
int holders_read_machine_id(struct turns *turns, char error[SETTINGS_ERROR_BYTES]);
/* Sets host and key_clients. */
void holders_read_name_and_keys(struct turns *turns);
/* Returns the client id that this host should use now. */
const char *holders_choose_client(const struct turns *turns, const struct holders *holders);

/* The next three functions ask the cluster. They return NULL if it has answered, and otherwise say what failed. */

/* Reads the holders, and breaks the turns of hosts that were removed from the cluster. */
const char *holders_review(struct turns *turns, struct holders *ret_holders);
/* Finds out whether the lock's queue still has an earlier request of this host. */
const char *holders_find_old_wait(struct turns *turns, bool *ret_waits);
/* Finds a host that is unhealthy after its reboot. *ret_complaint gets a message, or NULL if there is none. */
const char *holders_find_complaint(struct turns *turns, const char **ret_complaint);

/* --- obstacle.c --- */

/* Returns why this host must not reboot now, or NULL if it may. "token" is that of this host's turn, or 0. */
const char *obstacle_check_and_report(struct turns *turns, uint64_t token);
/* If a reboot has been needed for a day, this reports the reason as a trouble of this host, which is shown once it has
 * lasted for after_ms. Before that day is over, it withdraws any earlier report. */
void obstacle_report_if_overdue(struct turns *turns, const char *reason, uint64_t after_ms);
void obstacle_withdraw_report(struct turns *turns);
