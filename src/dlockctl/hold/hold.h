/* hold.h - dlockctl hold: holds a lock until it is stopped, usually for the units that are bound to dlock-hold@.
 *
 * hold_get.c waits for the lock, and hold.c renews it. When the lock is lost, bound.c finds the bound units and ends
 * their processes in time. hold_record.c keeps a record, from which ExecStopPost= does the same for a killed hold. */
#pragma once

#include "bound.h"
#include "dlockctl/lease/lease.h"

/* What --finish needs to know if the holding process was killed. It is a file in $RUNTIME_DIRECTORY. */
struct hold_record {
        char lock[DLOCK_NAME_MAX + 1];
        char client[ID128_TEXT_BYTES];
        uint64_t token;
        uint64_t session;                    /* of a lease of several locks; else 0 */
        uint64_t deadline_ms, margin_ms;
};

struct hold {
        const struct tool *tool;
        struct lease_times times;
        struct lease lease;
        struct hold_record record;
        struct dlock_hold *hold;             /* NULL: the lock is not held, or no longer renewed */
        struct bound bound;
        int systemd;                         /* see notify.h */
        int signals, timer;
        int stopped_by;                      /* a signal; 0: none yet */
        bool hopeless;                       /* the request itself is invalid, such as by a wrong name */
        bool lost;
        uint64_t pinged_ms;                  /* the watchdog */
        char label[TOOL_LABEL_SIZE];         /* of the locks, for people */
        char reason[512];                    /* why it was lost */
};

/* --- hold_get.c --- */

/* -1: acquired, with record.token and hold set. Else the exit status, after a message. */
int hold_get(struct hold *hold);
/* For struct lease, whose data is a struct hold. */
void hold_pause(struct lease *lease, int timeout_ms);

/* --- hold_record.c --- */

/* Writes nothing without $RUNTIME_DIRECTORY. False: failed, after a message. */
bool hold_write_record(const struct hold *hold);
/* Fills record and bound. False: there is no record. */
bool hold_read_record(struct hold *hold);
void hold_remove_record(const struct hold *hold);

/* --- hold.c --- */

/* Returns at at_ms, after a signal, or if the handle has something to do. */
void hold_wait(struct hold *hold, uint64_t at_ms);
