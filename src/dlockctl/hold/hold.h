/* hold.h - dlockctl hold: holds a lock until it is stopped, usually for the units that are bound to dlock-hold@.
 *
 * hold_get.c waits for the lock, and hold.c renews it. When the lock is lost, bound.c finds the bound units and ends
 * their processes in time. hold_record.c keeps a record, from which ExecStopPost= does the same for a killed hold.
 * hold_move.c decides when a host that is drained or ill gives the lock up. */
#pragma once

#include "bound.h"
#include "dlockctl/lease/lease.h"
#include "dlockctl/service/marks.h"

/* Between two looks at the files of marks.h. */
#define HOLD_MARKS_MS 500
#define HOLD_STANDING_BYTES (DLOCK_NOTE_MAX + 64)

enum hold_standing { HOLD_FIT, HOLD_ILL, HOLD_DRAINED };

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
        char status[1024];                   /* what systemd knows of the wait */

        enum hold_standing standing;         /* at the last look */
        struct mark mark;                    /* of that standing */
        bool requeues;                       /* the standing has changed while it waited */
        bool leaves;                         /* it gives the lock up, because another host can take it */
        uint64_t stay_ms;                    /* until then it keeps the lock although it is ill */
};

/* --- hold_get.c --- */

/* -1: acquired, with record.token and hold set. Else the exit status, after a message. */
int hold_get(struct hold *hold);
/* For struct lease, whose data is a struct hold. */
void hold_pause(struct lease *lease, int timeout_ms);
/* Gives the hold a new client id, and a handle for it. 0, or the exit status after a message. */
int hold_new_client(struct hold *hold);

/* --- hold_move.c --- */

/* Sets standing and mark. True: the standing has changed. */
bool hold_read_marks(struct hold *hold);
/* "this host is drained: new disk". Returns text. */
const char *hold_tell_standing(const struct hold *hold, char text[HOLD_STANDING_BYTES]);
/* After the grant, before the service starts. True: release the lock, because a better host waits. */
bool hold_passes_on(struct hold *hold);
/* While it holds the lock: reads the marks, and asks who could take the lock. Does not wait. */
void hold_ask_for_successor(struct hold *hold);
/* Takes an answer to that question, and may set leaves. */
void hold_hear(struct hold *hold, const struct dlock_answer *answer);

/* --- hold_record.c --- */

/* Writes nothing without $RUNTIME_DIRECTORY. False: failed, after a message. */
bool hold_write_record(const struct hold *hold);
/* Fills record and bound. False: there is no record. */
bool hold_read_record(struct hold *hold);
void hold_remove_record(const struct hold *hold);

/* --- hold.c --- */

/* Returns at at_ms, after a signal, or if the handle has something to do. */
void hold_wait(struct hold *hold, uint64_t at_ms);
