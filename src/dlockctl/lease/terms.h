/* terms.h - the terms on which lock, run and hold acquire locks.
 *
 * The options of each of these commands begin with this struct. A command that adjusts them does so in a copy. */
#pragma once

#include "dlockctl/options.h"

#define TERMS_LABEL_SIZE (DLOCK_LOCKS_MAX * (DLOCK_NAME_MAX + 2) + 1)

struct terms {
        const char *extra_locks[DLOCK_LOCKS_MAX]; /* after the first lock: all of them or none */
        size_t extra_lock_count;                  /* a full array is one too many, and libdlock refuses it */
        bool exact_name;
        const char *note;
        uint64_t wait_ms;                     /* with 0, lock and run do not wait, but hold waits without a limit */
        bool never_waits;                     /* --try or --wait=0 was given, so even hold does not wait */
        uint32_t slots;                       /* 0 or 1: exclusive; else a number of holders, or DLOCK_SHARED */
        const struct command_option *sharing; /* the option that set slots */
        uint32_t ttl_ms;                      /* 0: not given */
        int64_t lock_delay_ms, kill_after_ms; /* -1: not given */
        uint64_t period_ms;                   /* of --once-per */

        /* Only jobs have these. */
        bool until_success;
        bool has_alarm;     /* the alarm tells when the job is late, so cron need not */
        bool waits_for_job; /* wait_ms does not come from --wait */
};

#define TERMS_DEFAULTS .terms = { .lock_delay_ms = -1, .kill_after_ms = -1 }

/* Each TERM_ macro is the beginning of a row in a table of options, to which the command adds its help. For example,
 * TERM_TTL has the name "ttl", the kind of its value, the field ttl_ms, the valid range, and the placeholder "TIME". */
#define TERM(name, kind, member, ...)                                   \
        {                                                               \
                name, kind, VALUE_IN(struct terms, member), __VA_ARGS__ \
        }
#define TTL_RANGE DLOCK_TTL_MIN, DLOCK_TTL_MAX, "a duration from 1s to 24h"
#define PERIOD_RANGE(example) DLOCK_PERIOD_MIN, DLOCK_PERIOD_MAX, "a duration from 1s to 366d, such as " example
#define TERM_WAIT                                                                             \
        TERM("wait", VALUE_DURATION, wait_ms, 0, UINT64_MAX / 2,                              \
             "a duration such as 500ms, 30s or 2h, or --wait alone to wait without a limit"), \
                "TIME", .letter = 'w', .may_lack_value = true, .take = terms_take_wait
#define TERM_TRY TERM("try", VALUE_FLAG, never_waits, 0), .letter = 'n', .take = terms_take_wait
#define TERM_EXCLUSIVE TERM("exclusive", VALUE_FLAG, slots, 1), .letter = 'x', .take = terms_take_sharing
#define TERM_SHARED TERM("shared", VALUE_FLAG, slots, DLOCK_SHARED), .take = terms_take_sharing
#define TERM_SLOTS TERM("slots", VALUE_NUMBER, slots, 1, DLOCK_SLOTS_MAX), "N", .take = terms_take_sharing
#define TERM_ALSO { "also", .parse = terms_add_lock }, "NAME", .complete = complete_locks
#define TERM_TTL TERM("ttl", VALUE_DURATION, ttl_ms, TTL_RANGE), "TIME"
#define TERM_LOCK_DELAY                                                            \
        TERM("lock-delay", VALUE_DURATION, lock_delay_ms, 0, DLOCK_LOCK_DELAY_MAX, \
             "a duration up to 10min, such as 2s, or 0 for none"),                 \
                "TIME"
#define TERM_KILL_AFTER                                                                                              \
        TERM("kill-after", VALUE_DURATION, kill_after_ms, 0, DLOCK_TTL_MAX, "a duration such as 500ms, 5s or 1min"), \
                "TIME"
#define TERM_ONCE_PER TERM("once-per", VALUE_DURATION, period_ms, PERIOD_RANGE("50min or 23h")), "TIME"
#define TERM_NOTE TERM("note", VALUE_POINTER, note, 0), "TEXT"
#define TERM_EXACT_NAME TERM("exact-name", VALUE_FLAG, exact_name, 0)
/* Whole rows, for run and hold. */
#define TERMS_OF_SHARING                                                                                         \
        OPTION(TERM_EXCLUSIVE, .help = "hold the lock alone (default)"),                                         \
                OPTION(TERM_SHARED, .help = "share the lock with other --shared holders; "                       \
                                            "exclusive and --slots requests wait for all of them"),              \
                OPTION(TERM_SLOTS,                                                                               \
                       .help = "share the lock with up to N holders in all, which give the same N (1 to 4096)"), \
                OPTION(TERM_ALSO, .help = "acquire this lock too: all of them or none, up to 8")

/* These three return OPTIONS_GO_ON, or the exit status after a message. */
int terms_take_wait(struct command_line *line, const struct command_option *option, const char *text);
int terms_take_sharing(struct command_line *line, const struct command_option *option, const char *text);
/* Refuses a name that is easily mistaken for another one. first may be NULL. */
int terms_check_names(const struct terms *terms, const char *first);

bool terms_add_lock(const char *lock, void *terms);
/* The lock with this number; first has number 0. NULL: there are no more. */
const char *terms_lock_of(const struct terms *terms, const char *first, size_t number);
/* "a, b, c". The result is in buffer only if there are several locks. */
const char *terms_label(const struct terms *terms, const char *first, char buffer[TERMS_LABEL_SIZE]);
/* Adds "locks" if there are several. */
void terms_json_locks(struct json_object *object, const struct terms *terms, const char *first);
/* By default, the lock-delay covers the time to stop the holder, and clocks that differ by 1 %. */
uint32_t terms_lock_delay_ms(const struct terms *terms, uint64_t ttl_ms, uint64_t stop_ms);
