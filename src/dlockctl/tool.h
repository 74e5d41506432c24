/* tool.h - shared by all commands of dlockctl, which use dlock through dlock.h and base only. */
#pragma once

#include <getopt.h>
#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include "base/level.h"
#include "dlock.h"
#include "format/calendar.h"
#include "report/job_words.h"
#include "report/json.h"

#define TOOL_ADDRESSES_MAX 8
#define TOOL_PRINTF(text, values) __attribute__((__format__(__printf__, text, values)))

/* What dlockctl exits with. */
enum tool_exit {
        EXIT_YES = 0,
        EXIT_NO = 1,                         /* held by another, not the owner; check: free */
        EXIT_USAGE = 2,                      /* usage, or something on this side: no client id, an answer that cannot be written */
        EXIT_UNKNOWN = 3,                    /* also: it has happened, but that cannot be written */
        EXIT_UNREACHABLE = 4,
        EXIT_FORBIDDEN = 125,                /* a rule does not let this user take the lock */
        EXIT_USAGE_BESIDE = 125,             /* usage, where other statuses are those of a command that is run */
};

struct tool {
        const struct command *command;
        const char *servers, *client;        /* NULL: not given */
        uint32_t timeout_ms;                 /* 0: not given */
        bool json;
        bool force;                          /* backup */
        bool consistent;                     /* check, show, observe */
        bool mine;                           /* check */
        bool wide;                           /* list, history */
        bool check;                          /* status, jobs */
        bool problems;                       /* status */
        bool verbose;                        /* status, preempt, release, check */
        bool alarm;                          /* jobs */
        const char *note;                    /* preempt, run, hold; NULL: not given */
        uint32_t ttl_ms;                     /* preempt, renew, run, hold; 0: not given */
        int64_t lock_delay_ms;               /* preempt, run, hold; -1: not given */
        const char *reason;                  /* break */
        bool now;                            /* break: at once */
        uint64_t wait_ms;                    /* 0: no waiting; hold: without end unless it tries */
        bool tries;                          /* --try was given */
        bool quiet;                          /* preempt, run, hold: says nothing of who holds the lock. invite, join: prints only the code, or nothing.
                                              * release: prints only errors */
        pid_t hold_for;                      /* preempt: the process that has the lock; 0: not given */
        uint32_t slots;                      /* preempt, run, hold: 1: alone; so many together, or DLOCK_SHARED; 0: not given, which is alone */
        int sharing;                         /* the option that gave slots; 0: none */
        bool exact_name;                     /* preempt, run, hold: any name will do */
        uint64_t period_ms;                  /* preempt, run: --once-per; 0: none */
        const char *extra_locks[DLOCK_LOCKS_MAX]; /* preempt: operands behind the first; run, hold: --also */
        size_t extra_lock_count;             /* DLOCK_LOCKS_MAX: too many, which the library says */
        int64_t max_age_ms;                  /* check; -1: not given */
        uint64_t token;                      /* release, check, fence, break; 0: not given */
        const char *into;                    /* fence; NULL: not given */
        int64_t kill_after_ms;               /* run, hold; -1: not given */

        /* watch, observe */
        uint64_t after_index;                /* 0: not given */
        uint64_t count;                      /* 0: not given */
        int64_t for_ms;                      /* also invite; -1: not given */
        bool once, note_only;
        const char *observed;
        bool reader_gone;                    /* nobody reads what is written, which is no failure */

        /* hold */
        const char *unit;                    /* NULL: not given */
        bool finish;

        struct dlock *dlock;

        bool print;                          /* join, service add, job add: changes nothing */
        bool only_lists;                     /* job list, alarm list: changes nothing */
        bool dry_run;                        /* remove: changes nothing */
        bool keys;                           /* members */
        bool all;                            /* help, history */

        struct {
                uint64_t hold_at_least_ms;   /* 0: no longer than the command */
                const char *at;              /* NULL: not given */
                struct calendar schedule;    /* of --at, or of job add */
                uint64_t late_after_ms;      /* also job add; 0: not given */
                const char *user;            /* job add; NULL: not given */
                uint64_t every_ms;           /* 0: not given */
                const char *once_for;        /* NULL: not given */
                bool until_success;          /* also job add */
                bool waits_for_job;          /* wait_ms follows from these two, and not from --wait */
                const char *on_lost;         /* NULL: not given */
                int conflict_code;           /* -1: not given */
                const char *meant;           /* the name is a program after "--": the line with NAME in it; else NULL */
        } run;

        struct {
                uint64_t last;               /* 0: not given */
                uint64_t since_wall_ms;      /* 0: not given */
        } history;

        struct {
                const char *exec;            /* a shell command for each change; NULL: not given */
                const char *state;           /* the file of --state; NULL: not given */
        } watch;

        struct {
                const char *role;            /* "witness" or "guest"; NULL: not given */
                const char *stem;            /* what the names of the new nodes begin with; NULL: not given */
                uint32_t uses;               /* 0: not given */
                bool lists;                  /* shows the open codes instead */
                const char *cancelled;       /* cancels this one instead; NULL: not given */
        } invite;

        struct {
                bool yes, removes, tests;
        } allow;

        struct {
                const char *clients, *prefix;
                uint64_t seconds_ms;
                bool spread;
        } bench;

        struct {
                const char *check;           /* NULL: not given */
                const char *addresses[TOOL_ADDRESSES_MAX];
                size_t address_count;
                bool again;
        } service;
};

/* Commands that have options of their own, a bit each of 64: options.c says which. */
enum command_kind {
        COMMAND_LOCK = UINT64_C(1) << 0,
        COMMAND_UNLOCK = UINT64_C(1) << 1,
        COMMAND_RENEW = UINT64_C(1) << 2,
        COMMAND_CHECK = UINT64_C(1) << 3,
        COMMAND_SHOW = UINT64_C(1) << 4,
        COMMAND_WATCH = UINT64_C(1) << 5,
        COMMAND_OBSERVE = UINT64_C(1) << 6,
        COMMAND_RUN = UINT64_C(1) << 7,
        COMMAND_HOLD = UINT64_C(1) << 8,
        COMMAND_FENCE = UINT64_C(1) << 9,
        COMMAND_BREAK = UINT64_C(1) << 10,
        COMMAND_EVICT = UINT64_C(1) << 11,
        COMMAND_BACKUP = UINT64_C(1) << 12,
        COMMAND_BENCH = UINT64_C(1) << 13,
        COMMAND_HELP = UINT64_C(1) << 14,
        COMMAND_LIST = UINT64_C(1) << 15,
        COMMAND_HISTORY = UINT64_C(1) << 40,
        COMMAND_STATUS = UINT64_C(1) << 16,
        COMMAND_RESET_PERIOD = UINT64_C(1) << 17,
        COMMAND_MEMBERS = UINT64_C(1) << 18,
        COMMAND_INVITE = UINT64_C(1) << 19,
        COMMAND_JOIN = UINT64_C(1) << 20,
        COMMAND_TOP = UINT64_C(1) << 21,
        COMMAND_REMOVE = UINT64_C(1) << 22,
        COMMAND_CREATE = UINT64_C(1) << 23,
        COMMAND_SERVICE = UINT64_C(1) << 24,
        COMMAND_DRAIN = UINT64_C(1) << 25,
        COMMAND_JOBS = UINT64_C(1) << 26,
        COMMAND_ALLOW = UINT64_C(1) << 27,
        COMMAND_JOB = UINT64_C(1) << 28,
};

struct command {
        const char *name, *operands;         /* operands: for people, such as "NAME" or "[NAME]" */
        int operands_min, operands_max;
        const char *summary;
        const char *details;                 /* of --help; ends with a newline, or is empty */
        int (*run)(struct tool *tool, char **operands);
        uint64_t kind;                       /* 0: it has only the options of all commands */
        bool changes;                        /* something: its outcome matters even when it cannot be shown */
        const char *other_name;              /* NULL: none */
        const char *group;                   /* the title above it in the list of commands; NULL: that of the one before */
};

int command_watch(struct tool *tool, char **operands);
int command_top(struct tool *tool, char **operands);
int command_observe(struct tool *tool, char **operands);
int command_metrics(struct tool *tool, char **operands);
int command_run(struct tool *tool, char **operands);
int command_hold(struct tool *tool, char **operands);

extern const char hold_details[], metrics_details[], observe_details[], run_details[], top_details[], watch_details[];

/* Reads argv into tool. A negative number: run the command with the operands at *ret_operands; else what to exit with. */
int options_read(struct tool *tool, const struct command *commands, int argc, char **argv, char ***ret_operands);
/* By either of its names, with that name. NULL: there is none. */
const struct command *options_find_command(const struct command *commands, const char *name);

/* One more lock that is wanted, all or nothing. */
void tool_add_lock(struct tool *tool, const char *lock);
/* Of the locks that are wanted with first: the one of that number; NULL: there are no more. */
const char *tool_lock_of(const struct tool *tool, const char *first, size_t number);
/* All of them: "a, b, c". Never NULL; in buffer when there are several. */
#define TOOL_LABEL_SIZE (DLOCK_LOCKS_MAX * (DLOCK_NAME_MAX + 2) + 1)
const char *tool_label(const struct tool *tool, const char *first, char buffer[TOOL_LABEL_SIZE]);
/* The names of all of them; of one nothing is added. */
void tool_json_locks(struct json_object *object, const struct tool *tool, const char *first);

/* A decimal number above 0. */
bool tool_parse_token(const char *text, uint64_t *ret_token);

/* "dlockctl: ..." on stderr, one line. Returns code. */
int tool_fail(int code, const char *format, ...) TOOL_PRINTF(2, 3);
/* The same for what somebody must act on. If standard error goes to the journal, it can explain the line by its id, which is one of base/message.h.
 * code 0: the program goes on. */
int tool_fail_explained(int code, const char *id, const char *format, ...) TOOL_PRINTF(3, 4);
/* Makes a handle with the servers and the timeout of the options. client NULL: the default client id. Returns 0, or
 * -errno with the reason in text. */
int tool_make_handle(const struct tool *tool, const char *client, struct dlock **ret_dlock, char *text, size_t size);
/* The same for these servers and the client id of the options. 0, or the exit status after a message. */
int tool_new_handle(const struct tool *tool, const char *servers, struct dlock **ret_dlock);
/* The same for tool->dlock. */
int tool_open(struct tool *tool);
/* After a request without an answer: the time for the next one, so that the timeout limits both. begin_ms: of clock_boottime_ms.
 * It is at least a moment, in which a cluster that works answers. */
uint32_t tool_time_left(const struct tool *tool, uint64_t begin_ms);
/* True: a member runs a version below this feature level, which does not know what is to be asked, and that was said. */
bool tool_refuse_old_member(const struct tool *tool, uint32_t level);
/* For a call of the library that returned r < 0. */
int tool_call_failed(const struct tool *tool);
/* 0 for yes, 1 for no; else says what is wrong and returns what to exit with. */
int tool_outcome(const struct dlock_answer *answer);

/* A question about one lock, and how its yes or no is shown. */
struct tool_question {
        int (*call)(const struct tool *tool, const char *lock, struct dlock_answer *ret_answer);
        void (*print)(const struct tool *tool, const struct dlock_answer *answer);
        void (*put_json)(const struct tool *tool, const struct dlock_answer *answer);
        /* What to exit with after a yes or no, or NULL; above EXIT_NO it has said why, and nothing is shown. */
        int (*judge)(const struct tool *tool, const struct dlock_answer *answer);
};

/* How long a lock that was lost is left alone when nothing else was said: what was under way needs stop_ms to be stopped, and clocks differ by one part
 * in a hundred. */
uint32_t tool_lock_delay_ms(const struct tool *tool, uint64_t ttl_ms, uint64_t stop_ms);

/* "free", or "free in 4.2 s (lock-delay)". */
const char *tool_free(const struct dlock_answer *answer, char buffer[80]);

/* Of several holds of one lock the one that is meant: that is not guessed. */
struct tool_holds {
        size_t count;
        uint64_t first;                      /* token */
        char text[1024];                     /* the tokens, for people, of some of them */
};

/* Which client holds the lock under which tokens; client NULL: all who do, with their names. 0, or what to exit with after a line on standard error. */
int tool_find_holds(const struct tool *tool, const char *lock, const char *client, struct tool_holds *ret_holds);

/* " (shared)", " (3 slots)"; "" when it is held alone. */
const char *tool_mode(uint32_t slots, char buffer[24]);
/* " and 2 others"; "" when there are none. */
const char *tool_others(uint32_t holders, char buffer[32]);

/* The line of check about a lock. */
void tool_print_check(const struct tool *tool, const struct dlock_answer *answer);
/* ", expires in 29 s unless renewed" and the like: until the deadline of an answer; "" when it has none. */
const char *tool_life(const struct dlock_answer *answer, char buffer[96]);
/* The session, time to live and deadline that an answer tells; null when it tells none. */
void tool_json_life(struct json_object *object, const struct tool *tool, const struct dlock_answer *answer);

/* Sends the request and waits for the answer. Returns as tool_outcome does; there is an answer up to EXIT_NO. */
int tool_request(const struct tool *tool, const struct dlock_request *request, struct dlock_answer *ret_answer);
/* Opens, and asks the cluster for something about a node. Returns what to exit with. */
int tool_ask_node(struct tool *tool, enum dlock_operation operation, const char *node, struct dlock_answer *ret_answer);

/* Signals that end a program are to be read from the descriptor that is returned, but those that whoever started it wants to be ignored: *ret_set
 * are blocked. -errno. */
int tool_catch_signals(sigset_t *ret_set);

/* Opens, unless that was done, asks, shows. Returns what to exit with. */
int tool_ask(struct tool *tool, const char *lock, const struct tool_question *question);

/* Returns the bytes of the first letter of a text in UTF-8, and how many columns of a terminal it takes: letters of some scripts take two, and marks upon others
 * none. */
size_t tool_measure_letter(const char *text, int *ret_columns);
/* Text without what a terminal would obey. */
void tool_print(FILE *file, const char *text);
/* The same on standard output, then a newline. */
void tool_print_line(const char *text);
/* The same, then spaces up to width. */
void tool_print_column(const char *text, int width);
/* Local time. */
const char *tool_time(uint64_t wall_ms, char buffer[48]);
/* ", 12 ms ago" and the like, of a leader. */
const char *tool_age(int64_t leader_age_ms, char buffer[64]);

/* One line of JSON; takes the object over. */
void tool_put_json(struct json_object *object);
