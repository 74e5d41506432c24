/* users.h - ends the processes that use the disk of a service, and remembers them (V19). It is a part of dlock-disk. */
#pragma once

#include "file_system.h"
#include "group.h"

struct user {
        pid_t pid;
        int last_signal; /* 0: it has got none */
        /* A dlockctl is killed only after a wait (users.c). This says when the wait began, or is 0 before that. */
        uint64_t wait_began_ms;
        unsigned extensions;        /* how often that wait has begun anew, as counted against EXTENSIONS_MAX */
        char unit[UNIT_NAME_BYTES]; /* "": it is in none */
};

struct users {
        const char *service;
        const struct group *group;
        const struct file_system *system;
        int signal;        /* the signal that they get now */
        bool must_hurry;   /* the lease of the service is about to end */
        uint64_t first_ms; /* when the first one was found */
        struct user *all;
        size_t count, capacity;
};

/* Returns the unit of a process, or "" if it is in none. */
const char *user_find_unit(pid_t pid);
/* Returns a text such as "visitor.service (process 71, bash)". */
const char *user_describe(pid_t pid);
/* Signals the process if it uses the disk. "data" is the struct users. */
void users_signal_one(pid_t pid, void *data);
/* Signals the users that earlier searches have found. Returns true if one of them still uses the disk. */
bool users_signal_known(struct users *users);
