/* hold_needs.h - keeps a service from starting on a host that lacks one of its units (ADD-ONS.md J1).
 *
 * The "own" units of a service are the mounts and programs that its start pulls in (service/group.h). The holder lists
 * their names in the cluster, before it lets the service start, and whenever they change. Each other host compares
 * that list with its own units. If it lacks one, it is "barred": it counts as unhealthy, gets no move, and passes the
 * lock on. If only barred hosts are left, one of them keeps the lock with its gate closed, so that its state tells why
 * the service runs nowhere.
 *
 * A holder that has started the service is never barred. */
#pragma once

#include <time.h>

#include "dlock.h"
#include "format/needs.h"

struct hold;

/* It begins as all zero. Only hold_needs.c changes it. */
struct hold_needs {
        char lack[LIMIT_UNIT_BYTES + 1]; /* a listed unit that this host lacks; "": it is not barred */
        uint64_t compare_at_ms;          /* when a hold that waits compares again */

        /* The holder's memory. */
        char found[LIMIT_NEEDS_NAMES_BYTES + 1];  /* the list at its grant */
        char own[LIMIT_NEEDS_NAMES_BYTES + 1];    /* the units that it wants listed */
        char listed[LIMIT_NEEDS_NAMES_BYTES + 1]; /* those that it has last seen listed, and had itself */
        bool has_read_list;
        struct timespec reloaded; /* when systemd last loaded its units */
};

/* --- before the service starts. These wait for the node and for systemd --- */

/* Sets hold->needs.lack, if that is due. If an answer is missing, the last result stays. */
void hold_needs_compare_if_due(struct hold *hold);

enum needs_verdict {
        VERDICT_NO_ANSWER, /* the node or systemd has not answered, so the service must not start */
        VERDICT_BARRED,
        VERDICT_COMPLETE,
};
/* After the grant. libdlock accepts no answer from a node that is behind the grant, so this sees all that the former
 * holder has listed. */
enum needs_verdict hold_needs_compare_at_grant(struct hold *hold);
/* After VERDICT_COMPLETE: lists the units that this host has beyond the list. False: the service must not start. */
bool hold_needs_list_at_grant(struct hold *hold);

/* --- while it runs. These never wait for the node --- */

/* Returns true once after each "systemctl daemon-reload", which may have changed the own units. */
bool hold_needs_has_reloaded(struct hold *hold);
/* Reads the own units, and asks for the list. It calls meanwhile(data) as bound_look() does. */
void hold_needs_look(struct hold *hold, bool (*meanwhile)(void *data), void *data);
/* Takes any answer from the cluster. If it has the list, and that is out of date, this sends the new one. */
void hold_needs_hear(struct hold *hold, const struct dlock_answer *answer);
