/* follow.h - follows a watch until its time, its count, a signal or a closed pipe ends it. */
#pragma once

#include "dlockctl/tool.h"

/* The options that watch and observe share. */
struct follow_limits {
        uint64_t after_index, count; /* 0: not given */
        int64_t for_ms;              /* -1: not given */
};

#define AFTER_RANGE 1, LIMIT_TOKEN, "a number from 1 to 2^53 - 1, as watch prints it"
#define COUNT_RANGE 1, LIMIT_TOKEN, "a number from 1 on"
#define FOR_RANGE 0, 366 * UINT64_C(86400000), "a duration such as 500ms, 10s or 1h, up to 366d"

struct follow {
        struct follow_limits limits;
        const char *lock; /* NULL: all locks */
        bool exact;       /* the lock with this name; else all whose names begin with it */
        bool silent;      /* nothing is written to standard output */
        /* False: no change can be handled now. It is asked again within a second. NULL: there is always time. */
        bool (*ready)(void *state);
        /* Handles a change. True: it counts for --count. */
        bool (*tell)(const struct tool *tool, const struct dlock_change *change, void *state);
        /* All changes up to this log entry were handled. NULL: nobody needs that. */
        void (*passed)(uint64_t index, void *state);
        void *state; /* for all of them */
};

/* Opens a handle if there is none, and follows the locks. Returns the exit status. */
int follow(struct tool *tool, const struct follow *plan);
/* A signal came that ends follow(). */
bool follow_must_end(void);
