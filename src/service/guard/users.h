/* users.h - ends the processes that keep the disk of a stopped service busy (ADD-ONS.md V19).
 *
 * Another host may mount the disk only after this one has unmounted it, and a shell with its working directory there is
 * enough to prevent that. Such a process is a "user" of the disk. The program dlock-disk makes one "pass" after another
 * until the disk is free. Each pass signals the users, first with SIGTERM and later with SIGKILL, and does not wait.
 *
 * One kind of user needs care. "dlockctl run" holds a lock for a command. If dlockctl were killed first, the command
 * would go on without its lock. So dlockctl is killed last (ADD-ONS.md V23). For example:
 *
 *   0.0 s  the command and dlockctl get SIGTERM, and the command ignores it
 *   3.0 s  the command gets SIGKILL
 *   3.1 s  the command is gone, so dlockctl can release its lock and exit
 *   4.0 s  if dlockctl still uses the disk, it gets SIGKILL too */
#pragma once

#include "file_system.h"
#include "respite.h"
#include "service/group.h"

enum urgency {
        URGENCY_TERM,  /* send SIGTERM, once to each process */
        URGENCY_KILL,  /* send SIGKILL */
        URGENCY_HURRY, /* also, give a dlockctl almost no time to release, because the service's lease ends soon */
};

struct user {
        pid_t pid;
        int last_signal;            /* 0: it has got none */
        char unit[UNIT_NAME_BYTES]; /* its systemd unit; "": it is in none */
        struct respite respite;     /* only for a dlockctl */
};

/* The processes that the passes have dealt with, also those that have ended. It begins as all zero. */
struct users {
        struct user *all; /* the caller frees it after the last pass */
        size_t count, capacity;
        uint64_t first_ms; /* when the first one was found, on CLOCK_MONOTONIC */
};

/* The orders for one pass over one disk. */
struct users_pass {
        const char *service;       /* the name of the service, for messages */
        const struct group *group; /* the units of the service, whose processes get no signal here */
        const struct file_system *disk;
        enum urgency urgency;
        struct users *known; /* the pass adds to this list */
};

/* Signals the process if it uses the disk. */
void users_signal_one(const struct users_pass *pass, pid_t pid);
/* Signals the users that earlier passes have found, which is quick. Returns true if one of them still used the disk. */
bool users_signal_known(const struct users_pass *pass);
/* Searches all processes of the host, and signals each user. Returns the last one found, or 0 if there is none. */
pid_t users_signal_all(const struct users_pass *pass);

/* The next two functions return phrases (base/phrase.h), which the caller does not free. */

/* Returns the unit of a process, or "" if it is in none. */
const char *user_find_unit(pid_t pid);
/* Returns a text such as "visitor.service (process 71, bash)". */
const char *user_describe(pid_t pid);
