/* fields.h - what clients say about a lock or a session.
 *
 * The client library, the client protocol, messages between nodes, decisions and log entries embed these fields. They
 * do so twice, in a union: without a name, so that "request->name" works (-fms-extensions), and as "fields", to copy
 * them all.
 *
 * Words in capitals are types of requests. PREEMPT acquires a lock, RELEASE releases it, and EXTEND moves the end of a
 * fixed lease. The holder of a job's lock begins a run with DUE if the job has a schedule, and otherwise with BEGIN.
 * Other kinds of DUE manage such a job. A run begins a "period", in which the job must not run again. */
#pragma once

#include "base/codec.h"
#include "base/due.h"

/* A bit of the period of a request for a lock: the grant does not use the period up, but the holder's BEGIN does. */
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
        struct id128 handle; /* with seq the request id, under which the result is remembered for retries */
        uint64_t seq;
        struct client_id client;
        struct lock_name name;
        uint64_t token;    /* of a hold, or the id of a waiter */
        uint64_t session;  /* in which the lock is wanted, or which is to end; 0: none */
        uint32_t ttl_ms;   /* of a new session or lease; 0: none */
        uint32_t delay_ms; /* lock-delay of that session or lease; 0: none */
        /* The lock is granted at most once in this time; 0: no limit. It may have the bit PERIOD_AT_BEGIN. In a BEGIN,
         * run_period_ms computes the period of the run from this field. */
        uint64_t period_ms;
        /* Only a request for a lock has slots, and only a BEGIN or a RELEASE has "run". */
        union {
                /* 0: exclusive; else SLOTS_SHARED, or the most holders. All holders must agree on it */
                uint16_t slots;
                uint16_t run; /* the options of a BEGIN, or the result in a RELEASE: see the RUN_ constants */
        };
        /* more locks that are wanted, all or none. They are exclusive and have no period. Borrowed */
        struct names_view further;
        bool wait;                 /* in the queue, if need be. Only in a session or with a ttl */
        bool now;                  /* a lease is broken at once, although its holder may rely on it */
        bool fixed;                /* PREEMPT, EXTEND: the lease has a fixed end (X1). ttl_ms may be FIXED_NEVER */
        bool only_longer;          /* EXTEND: a later end stays (X2) */
        struct holder_view holder; /* who wants it, or who breaks it and why. Borrowed */
        struct lock_due due;
};

/* The bits of run in a BEGIN. Others are ignored. */
enum {
        RUN_EVERY = 1,         /* period_ms is the time in which a success is expected */
        RUN_UNTIL_SUCCESS = 2, /* it may begin within the period if no run has succeeded */
        RUN_ONCE_FOR = 4,      /* the period counts only for runs with the same note */
        RUN_UNRECORDED = 8,    /* the client wants no job, or the leader has no capacity for one */
};

/* The values of run in a RELEASE. 0 says nothing, and others are ignored. */
enum {
        RUN_EXITED = 256,        /* plus the exit status of the command */
        RUN_STOPPED = 512,       /* the holder stopped the command */
        RUN_UNUSED = UINT16_MAX, /* the holder began nothing, so its BEGIN does not count */
};

/* From LEVEL_RUN_DETAILS on, RUN_EXITED may have these bits. */
enum {
        RUN_SIGNALED = 1024,         /* the status is 128 plus the signal that ended the command */
        RUN_KILLED_PROCESSES = 2048, /* the holder killed processes that the command left behind */
};

/* For older nodes, which would take an end with these bits for a lost run. */
static inline uint16_t run_without_details(uint16_t run)
{
        uint16_t plain = (uint16_t)(run & ~(RUN_SIGNALED | RUN_KILLED_PROCESSES));

        return plain >= RUN_EXITED && plain < RUN_STOPPED ? plain : run;
}

/* True if the command has exited or was stopped. Strip the details first, with run_without_details. */
static inline bool run_is_end(uint64_t run)
{
        return run >= RUN_EXITED && run <= RUN_STOPPED;
}

/* How long a job with --every may go without a success. */
static inline uint64_t run_late_ms(uint64_t expect_ms)
{
        return expect_ms + expect_ms / 8;
}

/* The period of a BEGIN. A daily job gets 20 hours, so that a run may begin earlier than on the day before. */
static inline uint64_t run_period_ms(uint16_t run, uint64_t period_ms)
{
        uint64_t shorter_ms = period_ms * 5 / 6;

        if (run & RUN_ONCE_FOR)
                return LIMIT_JOB_WATCHED_MS;
        if (!(run & RUN_EVERY))
                return period_ms;
        return shorter_ms > LIMIT_PERIOD_MIN_MS ? shorter_ms : LIMIT_PERIOD_MIN_MS;
}

/* The fields from session to further, which say how a lock is wanted. The names in further must be in order after
 * name. */
void lock_fields_code(struct codec codec, struct lock_fields *fields);
/* The fields of a BEGIN, and the field run of a RELEASE. A RELEASE leaves it out if it is 0. */
void lock_fields_code_begin(struct codec codec, struct lock_fields *fields);
void lock_fields_code_end(struct codec codec, struct lock_fields *fields);
/* The field due. It must fit the token and the holder, so these come first. */
void lock_fields_code_due(struct codec codec, struct lock_fields *fields);
void lock_fields_code_zone(struct codec codec, struct due_zone *zone);
bool lock_fields_due_is_valid(const struct lock_fields *fields);
/* The new time of an EXTEND, and only_longer. */
void lock_fields_code_extend(struct codec codec, struct lock_fields *fields);
/* Can a lock be wanted like this? */
bool lock_fields_agree(const struct lock_fields *fields);
