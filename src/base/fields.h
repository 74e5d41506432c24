/* fields.h - the fields of a request about a lock or a session.
 *
 * A request passes through the client library, the protocols, the leader's decision and the log. Each of these has a
 * struct of its own, which embeds the fields like this (-fms-extensions):
 *
 *     union {
 *             struct lock_fields;           so that request->name gives one field
 *             struct lock_fields fields;    so that request->fields gives them all
 *     };
 *
 * Words in capitals are types of requests:
 * - PREEMPT acquires a lock, and RELEASE releases it.
 * - EXTEND moves the end of a fixed lease.
 * - BEGIN begins a run of a job without a schedule. The sender already holds the job's lock.
 * - DUE does the same for a job with a schedule. Other kinds of DUE manage such a job.
 *
 * A "period" is the time after a grant or a run in which there must not be another one. */
#pragma once

#include "base/codec.h"
#include "base/due.h"

/* A flag in the period_ms of a PREEMPT. With it, the period starts at the holder's BEGIN instead of at the grant. */
#define PERIOD_AT_BEGIN (UINT64_C(1) << 63)

/* The numbers are those of enum dlock_due_kind. */
enum lock_due_kind {
        LOCK_DUE_RUN = 1,
        LOCK_DUE_ADD = 2,
        LOCK_DUE_REVIVE = 3,
        LOCK_DUE_SET_HOST = 4,
        LOCK_DUE_FORGET_HOST = 5,
        LOCK_DUE_PAUSE = 6,
        LOCK_DUE_RESUME = 7,
        LOCK_DUE_SET_COMMAND = 8, /* needs LEVEL_JOB_COMMANDS */
};

/* These kinds only change a job that exists. They need LEVEL_JOB_HOSTS. */
static inline bool lock_due_amends(enum lock_due_kind kind)
{
        return kind >= LOCK_DUE_SET_HOST;
}

static inline bool lock_due_sets_host(enum lock_due_kind kind)
{
        return kind == LOCK_DUE_SET_HOST || kind == LOCK_DUE_SET_COMMAND;
}

/* The fields of a DUE, which dlock.h explains. Its schedule is the note of the holder. */
struct lock_due {
        struct due_start start;
        uint64_t grace_ms;
        uint32_t missed, uid;
        enum lock_due_kind kind;
        struct due_zone zone;  /* SET_HOST, SET_COMMAND */
        bool has_timer;        /* SET_HOST, SET_COMMAND */
        uint32_t command_hash; /* SET_COMMAND */
        uint64_t id;           /* FORGET_HOST, RESUME */
};

/* The fields of a request. wire/wire.h says which kind of request uses which fields. The others are zero. */
struct lock_fields {
        /* Together, handle and seq identify the request, so that a retry gets the same result. */
        struct id128 handle;
        uint64_t seq;
        struct client_id client;
        struct lock_name name;
        uint64_t token;     /* the token of a hold, or the id of a waiter */
        uint64_t session;   /* the session that will hold the lock, or the session to close; 0: none */
        uint32_t ttl_ms;    /* the time to live of a new session or lease; 0: none */
        uint32_t delay_ms;  /* the lock-delay of that session or lease; 0: none */
        uint64_t period_ms; /* the length of the period; 0: none. For a BEGIN, see run_period_ms() */
        union {
                uint16_t slots; /* PREEMPT: how many may hold the lock at once; 0: one; SLOTS_SHARED: any number */
                uint16_t run;   /* BEGIN: the options of the run. RELEASE: its result. Both are listed below */
        };
        /* Extra locks to acquire together with "name". All of them are then exclusive, and have no period. */
        struct names_view further; /* borrowed */
        bool wait;                 /* wait in the queue if the lock is held; needs a session or a ttl */
        bool now;                  /* break a lease at once, although its holder may still rely on it */
        bool fixed;                /* PREEMPT, EXTEND: the lease has a fixed end (X1). ttl_ms may be FIXED_NEVER */
        bool only_longer;          /* EXTEND: never shorten the lease (X2) */
        struct holder_view holder; /* describes the process that asks, and has a free text, the "note"; borrowed */
        struct lock_due due;
};

/* --- the options of a run --- */

/* In a BEGIN, the field "run" is a set of these flags. Unknown flags are ignored. */
enum {
        RUN_EVERY = 1,         /* --every: a success is expected once in each period_ms */
        RUN_UNTIL_SUCCESS = 2, /* the run may begin within the period if no run has succeeded */
        RUN_ONCE_FOR = 4,      /* the period counts only for runs with the same note */
        RUN_UNRECORDED = 8,    /* begin a period, but do not record the run */
};

/* Returns how long a job with --every may go without a success. */
static inline uint64_t run_late_ms(uint64_t expect_ms)
{
        return expect_ms + expect_ms / 8;
}

/* Returns the length of the period that a BEGIN starts. With --every, a daily job gets only 20 hours, so that a run may
 * begin earlier than on the day before. With RUN_ONCE_FOR, the period lasts as long as the job is remembered. */
static inline uint64_t run_period_ms(uint16_t run, uint64_t period_ms)
{
        uint64_t shorter_ms = period_ms * 5 / 6;

        if (run & RUN_ONCE_FOR)
                return LIMIT_JOB_WATCHED_MS;
        if (!(run & RUN_EVERY))
                return period_ms;
        return shorter_ms > LIMIT_PERIOD_MIN_MS ? shorter_ms : LIMIT_PERIOD_MIN_MS;
}

/* --- the result of a run --- */

/* In a RELEASE, the field "run" is one of these numbers, or 0 if there is no result. Unknown numbers are ignored. */
enum {
        RUN_EXITED = 256,        /* 256 to 511: the command has exited, with the status 0 to 255 */
        RUN_STOPPED = 512,       /* the holder stopped the command */
        RUN_UNUSED = UINT16_MAX, /* the command never started, so the run does not count */
};

/* From LEVEL_RUN_DETAILS on, these flags can add details to an exit. For example, a command that died of signal 9 has
 * the result (RUN_EXITED + 137) | RUN_SIGNALED. */
enum {
        RUN_SIGNALED = 1024,         /* the status is 128 plus the signal that ended the command */
        RUN_KILLED_PROCESSES = 2048, /* the holder killed processes that the command left behind */
};

/* Removes these flags from an exit. Returns any other result unchanged. */
static inline uint16_t run_without_details(uint16_t run)
{
        uint16_t plain = (uint16_t)(run & ~(RUN_SIGNALED | RUN_KILLED_PROCESSES));

        return plain >= RUN_EXITED && plain <= RUN_EXITED + 255 ? plain : run;
}

/* True if the command has exited or was stopped. Strip the details first, with run_without_details. */
static inline bool run_is_end(uint64_t run)
{
        return run >= RUN_EXITED && run <= RUN_STOPPED;
}

/* --- encoding and validation ---
 *
 * To "code" fields is to write them or to read them, depending on the codec (base/codec.h). */

/* Codes the fields of a PREEMPT from "session" to "further". Code fields->name first, because the further names must be
 * sorted, and greater than it. */
void lock_fields_code(struct codec codec, struct lock_fields *fields);
/* Codes the period and the options of a BEGIN. */
void lock_fields_code_begin(struct codec codec, struct lock_fields *fields);
/* Codes the result of the run in a RELEASE. */
void lock_fields_code_end(struct codec codec, struct lock_fields *fields);
/* Codes and validates fields->due. Code the token and the holder first, because the validation reads them. */
void lock_fields_code_due(struct codec codec, struct lock_fields *fields);
void lock_fields_code_zone(struct codec codec, struct due_zone *zone);
bool lock_fields_due_is_valid(const struct lock_fields *fields);
/* Codes the ttl_ms and only_longer of an EXTEND. */
void lock_fields_code_extend(struct codec codec, struct lock_fields *fields);
/* True if the options of a PREEMPT are within their limits, and may be combined. */
bool lock_fields_agree(const struct lock_fields *fields);
