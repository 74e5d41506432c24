/* terms.h - the options that say how "dlockctl lock", "run" and "hold" acquire their locks.
 *
 * For example, "--wait=30s --also cache db" waits up to 30 s for two locks. The operand db is the "first" lock, and
 * cache is an "extra" one.
 *
 * Each of these commands has struct terms as the first member of its options. So the parser's pointer to those,
 * line->options, also points to the terms. A command that adjusts them does so in a copy. */
#pragma once

#include "dlockctl/options.h"
#include "terms_rows.h"

#define TERMS_LABEL_SIZE (DLOCK_LOCKS_MAX * (DLOCK_NAME_MAX + 2) + 1)

struct terms {
        const char *extra_locks[DLOCK_LOCKS_MAX]; /* after the first lock: all of them or none */
        size_t extra_lock_count;                  /* a full array is one too many, and libdlock refuses it */
        bool exact_name;                          /* --exact-name turns terms_check_names() off */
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

/* The parser calls these for --try, --wait, --exclusive, --shared and --slots. text is the option's value, or NULL.
 * They return OPTIONS_GO_ON, or the exit status after a message. */
int terms_take_try(struct command_line *line, const struct command_option *option, const char *text);
int terms_take_wait(struct command_line *line, const struct command_option *option, const char *text);
int terms_take_exclusive(struct command_line *line, const struct command_option *option, const char *text);
int terms_take_shared(struct command_line *line, const struct command_option *option, const char *text);
int terms_take_slots(struct command_line *line, const struct command_option *option, const char *text);

/* Refuses a name that is easily mistaken for another one. first may be NULL. The result is as above. */
int terms_check_names(const struct terms *terms, const char *first);
/* Adds an extra lock to the struct terms at "target". As the parser of --also, it accepts each text. */
bool terms_add_lock(const char *lock, void *target);
/* Returns the lock with this number, or NULL if there is none. first has the number 0. */
const char *terms_lock_of(const struct terms *terms, const char *first, size_t number);
/* Returns "a, b, c". The result is in buffer only if there are several locks. */
const char *terms_label(const struct terms *terms, const char *first, char buffer[TERMS_LABEL_SIZE]);
/* Adds "locks" if there are several. */
void terms_json_locks(struct json_object *object, const struct terms *terms, const char *first);
/* Returns how long nobody gets the lock after its holder has lost it. By default, that covers the time to stop the
 * holder, and clocks that differ by 1 %. */
uint32_t terms_lock_delay_ms(const struct terms *terms, uint64_t ttl_ms, uint64_t stop_ms);
