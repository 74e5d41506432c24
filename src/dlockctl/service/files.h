/* files.h - the names of a service's units, and the drop-ins that dlock gives them.
 *
 * The "hold unit", dlock-hold@NAME, holds the lock of a service. The "supervisor", dlock-check@NAME, starts and watches
 * the service. The service and the units that move with it each have a "gate": a drop-in that lets them start only on
 * the host with the lock.
 *
 * All returned strings are phrases (base/phrase.h): the caller does not free them. Only setup_find() can exit. */
#pragma once

#include "report/service_words.h"
#include "service/gate.h"

enum part {
        PART_SERVICE, /* NAME.service */
        PART_HOLD,    /* the hold unit */
        PART_CHECK,   /* the supervisor */
        PART_ADDRESS, /* dlock-address@NAME, which sets the floating addresses */
        PARTS,
};

/* The names that belong to one service. stop_lock is the lock of "service stop", or "" if it can have none. */
struct setup {
        const char *name; /* "my-app" */
        const char *lock; /* "my/app" */
        char stop_lock[DLOCK_NAME_MAX + 1];
        const char *units[PARTS];
};

/* Units or templates that have a drop-in. */
struct drop_ins {
        const char *units[2 * GROUP_MAX];
        size_t count;
};

/* Fills in all names from a unit such as "my-app" or "my-app.service". Returns false if no service can have that
 * name. */
bool setup_derive_names(struct setup *setup, const char *unit);
/* Finds the unit that a person named, also by an alias. Exits with a message if the name is invalid. */
struct setup setup_find(const char *typed);
/* Whether this link exists in /etc/systemd/system: DIRECTORY/PREFIXNAME.service. */
bool setup_has_link(const struct setup *setup, const char *directory, const char *prefix);
/* Reads the state that the supervisor of this host has written. */
void setup_read_state(const struct setup *setup, struct service_state *ret_state);

const char *drop_in_path(const char *unit);
bool drop_in_exists(const char *unit);
/* Returns "" if there is no such file. A fault such as EIO ends the command. */
char *drop_in_read(const char *unit);
/* These two return 0, or the exit status after a message. Writing "" also deletes the drop-in. */
int drop_in_delete(const char *unit);
int drop_in_write(const char *unit, const char *text);
/* The drop-in of a hold while nothing is bound to it. */
const char *drop_in_of_hold(uint32_t ttl_ms);
/* The ttl in the drop-in of this hold, or the default. */
uint32_t drop_in_read_ttl(const char *hold);

/* Appends the unit, and returns true. Returns false if the list has it already, or is full. */
bool drop_ins_add(struct drop_ins *drop_ins, const char *unit);
/* Adds the units that match the pattern of glob(7), and whose drop-in contains the text. */
void drop_ins_find(struct drop_ins *drop_ins, const char *pattern, const char *text);
/* Adds those that have the gate of this service. */
void drop_ins_find_gated(struct drop_ins *drop_ins, const struct setup *setup);
