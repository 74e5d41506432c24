/* The declarations of include/dlock.h in version 1.10.0. Never change them. */
#ifndef DLOCK_H
#define DLOCK_H
#include <stddef.h>
#include <stdint.h>
#ifdef __cplusplus
extern "C" {
#endif
#ifdef __GNUC__
#pragma GCC visibility push(default)
#endif
#define DLOCK_NAME_MAX 255
#define DLOCK_CLIENT_MAX 64
#define DLOCK_NOTE_MAX 255
#define DLOCK_STATE_MAX 160
#define DLOCK_SCHEDULE_MAX 255
#define DLOCK_PAGE_MAX 1000
#define DLOCK_LIST_WAITED (UINT32_C(1) << 31)
#define DLOCK_TTL_MIN 1000
#define DLOCK_TTL_MAX 86400000
#define DLOCK_FIXED_MAX UINT64_C(3456000000)
#define DLOCK_FIXED_NEVER UINT64_MAX
#define DLOCK_LEASE_FIXED 2
#define DLOCK_PERIOD_MIN 1000
#define DLOCK_PERIOD_MAX UINT64_C(31622400000)
#define DLOCK_PERIOD_AT_BEGIN (UINT64_C(1) << 63)
#define DLOCK_PERIOD_UNUSED UINT64_MAX
#define DLOCK_RUN_EVERY (UINT64_C(1) << 62)
#define DLOCK_RUN_UNTIL_SUCCESS (UINT64_C(1) << 61)
#define DLOCK_RUN_ONCE_FOR (UINT64_C(1) << 60)
#define DLOCK_RUN_EXITED (UINT64_C(1) << 59)
#define DLOCK_RUN_STOPPED (DLOCK_RUN_EXITED + 256)
#define DLOCK_LOCK_DELAY_MAX 600000
#define DLOCK_SLOTS_MAX 4096
#define DLOCK_LOCKS_MAX 8
#define DLOCK_SHARED 65535
#define DLOCK_HOST_REMOVED 2
#define DLOCK_TIMEOUT_DEFAULT 10000
#define DLOCK_WAIT_FOREVER UINT64_MAX
struct dlock;

enum dlock_outcome {
        DLOCK_YES = 1,
        DLOCK_NO = 2,
        DLOCK_UNKNOWN = 3,
        DLOCK_UNREACHABLE = 4,
        DLOCK_REJECTED = 5,
        DLOCK_REENTERED = 6,
};

enum dlock_cause {
        DLOCK_CAUSE_NONE = 0,
        DLOCK_CAUSE_HELD = 1,
        DLOCK_CAUSE_RESERVED = 2,
        DLOCK_CAUSE_LOCK_DELAY = 3,
        DLOCK_CAUSE_TOO_SOON = 4,
        DLOCK_CAUSE_RULE = 5,
        DLOCK_CAUSE_RULE_TCP = 6,
        DLOCK_CAUSE_FOREIGN_CLIENT = 7,
        DLOCK_CAUSE_LIMIT = 8,
        DLOCK_CAUSE_OLD_VERSION = 9,
        DLOCK_CAUSE_RECOVERING = 10,
        DLOCK_CAUSE_NOT_READY = 11,
        DLOCK_CAUSE_TIMED_OUT = 12,
        DLOCK_CAUSE_GIVEN_UP = 13,
        DLOCK_CAUSE_ENDED = 14,
        DLOCK_CAUSE_BROKEN = 15,
        DLOCK_CAUSE_NOT_HELD = 16,
        DLOCK_CAUSE_NOT_FOUND = 17,
        DLOCK_CAUSE_PERMISSION = 18,
        DLOCK_CAUSE_INVALID = 19,
        DLOCK_CAUSE_FAILED = 20,
};

enum dlock_operation {
        DLOCK_OP_PREEMPT = 1,
        DLOCK_OP_RELEASE = 2,
        DLOCK_OP_CHECK = 3,
        DLOCK_OP_LIST = 4,
        DLOCK_OP_HISTORY = 5,
        DLOCK_OP_STATUS = 6,
        DLOCK_OP_BACKUP = 7,
        DLOCK_OP_MEMBERS = 8,
        DLOCK_OP_TRANSFER = 9,
        DLOCK_OP_REMOVE = 10,
        DLOCK_OP_SHOW = 11,
        DLOCK_OP_OPEN = 12,
        DLOCK_OP_CLOSE = 13,
        DLOCK_OP_RENEW = 14,
        DLOCK_OP_QUEUE = 21,
        DLOCK_OP_KEEP = 18,
        DLOCK_OP_BREAK = 19,
        DLOCK_OP_EVICT = 22,
        DLOCK_OP_RESET_PERIOD = 23,
        DLOCK_OP_LAST_GRANT = 24,
        DLOCK_OP_INVITE = 25,
        DLOCK_OP_LINKS = 26,
        DLOCK_OP_INVITES = 27,
        DLOCK_OP_CANCEL_INVITE = 28,
        DLOCK_OP_METRICS = 29,
        DLOCK_OP_BEGIN = 30,
        DLOCK_OP_NOTE = 31,
        DLOCK_OP_STATE = 32,
        DLOCK_OP_EXTEND = 37,
        DLOCK_OP_JOBS = 40,
        DLOCK_OP_DUE = 41,
        DLOCK_OP_REMOVE_JOB = 42,
        DLOCK_OP_USER_NAME = 44,
        DLOCK_OP_RULES = 33,
        DLOCK_OP_SET_RULE = 34,
        DLOCK_OP_PREVIEW = 35,
        DLOCK_OP_TEST_RULE = 36,
        DLOCK_OP_WATCH = 20,
};

struct dlock_row {
        const char *lock;
        const char *owner;
        uint64_t token;
        uint64_t held_ms;
        uint64_t since_wall_ms;
        uint64_t session;
        uint32_t ttl_ms;
        uint32_t lock_delay_ms;
        int lease;
        int broken;
        uint32_t waiting;
        uint32_t slots;
        uint32_t holders;
        int64_t expires_ms;
        const char *user;
        const char *host;
        const char *unit;
        const char *note;
        uint32_t pid;
        int host_verified;
};

struct dlock_event {
        uint64_t index;
        uint64_t term;
        const char *kind;
        const char *lock;
        const char *client;
        const char *detail;
        uint64_t token;
        uint64_t cluster_ms;
        uint64_t wall_ms;
};

enum dlock_change_kind {
        DLOCK_CHANGE_GRANTED = 1,
        DLOCK_CHANGE_RELEASED = 2,
        DLOCK_CHANGE_EXPIRED = 3,
        DLOCK_CHANGE_CLOSED = 4,
        DLOCK_CHANGE_BROKEN = 5,
        DLOCK_CHANGE_LISTED = 256,
        DLOCK_CHANGE_COMPLETE = 257,
        DLOCK_CHANGE_ANEW = 258,
};

struct dlock_change {
        int kind;
        const char *lock;
        const char *owner;
        uint64_t token;
        uint64_t session;
        uint32_t ttl_ms;
        uint32_t slots;
        uint32_t pid;
        int host_verified;
        const char *host;
        const char *unit;
        const char *note;
        uint64_t index;
        uint64_t wall_ms;
        uint64_t after;
};

struct dlock_status {
        const char *node;
        const char *role;
        const char *leader;
        const char *cluster;
        const char *version;
        uint64_t term;
        uint64_t commit;
        uint64_t applied;
        uint64_t log_first;
        uint64_t log_last;
        uint64_t locks;
        uint64_t voters;
        uint64_t members;
        int64_t leader_age_ms;
        const char *unit;
};

struct dlock_member {
        uint64_t id;
        const char *name;
        const char *address;
        int leader;
        int voter;
        int witness;
        int preferred;
        int linked;
        int away;
        uint64_t match;
        uint32_t level;
};

struct dlock_answer {
        uint64_t id;
        enum dlock_operation operation;
        enum dlock_outcome outcome;
        const char *lock;
        const char *owner;
        uint64_t token;
        uint32_t free_in_ms;
        uint64_t session;
        uint64_t deadline_ms;
        uint32_t ttl_ms;
        int timed_out;
        uint32_t slots;
        uint32_t holders;
        uint64_t index;
        int64_t leader_age_ms;
        const char *reason;
        const char *server;
        const struct dlock_row *rows;
        const struct dlock_event *events;
        const struct dlock_member *members;
        const struct dlock_change *changes;
        size_t count;
        int more;
        uint64_t next_after;
        uint64_t log_first;
        const struct dlock_status *status;
        uint64_t backup;
        uint64_t offset;
        uint64_t total;
        const void *data;
        size_t size;
        int cause;
};

#define DLOCK_IS_FORBIDDEN(answer) ((answer)->outcome == DLOCK_REJECTED && (answer)->holders != 0)

enum dlock_due_kind {
        DLOCK_DUE_RUN = 1,
        DLOCK_DUE_ADD = 2,
        DLOCK_DUE_REVIVE = 3,
        DLOCK_DUE_SET_HOST = 4,
        DLOCK_DUE_FORGET_HOST = 5,
        DLOCK_DUE_PAUSE = 6,
        DLOCK_DUE_RESUME = 7,
        DLOCK_DUE_SET_COMMAND = 8,
        DLOCK_DUE_DEPLOY = 9,
        DLOCK_DUE_DELETE = 10,
};

struct dlock_due {
        enum dlock_due_kind kind;
        const char *schedule;
        uint64_t before_wall_ms;
        uint64_t due_wall_ms;
        uint64_t now_wall_ms;
        uint64_t next_wall_ms;
        uint64_t grace_ms;
        uint32_t missed;
        uint32_t uid;
        int until_success;
        uint64_t id;
        int16_t january_min;
        int16_t july_min;
        int has_timer;
        uint32_t command_hash;
        uint64_t table_token;
};

struct dlock_request {
        enum dlock_operation operation;
        const char *lock;
        const char *after;
        uint64_t after_token;
        uint64_t after_index;
        int now;
        uint64_t token;
        uint64_t session;
        uint32_t ttl_ms;
        uint32_t lock_delay_ms;
        uint64_t period_ms;
        uint32_t slots;
        const char *const *further;
        size_t further_count;
        uint64_t wait_ms;
        uint32_t limit;
        uint32_t timeout_ms;
        uint64_t backup;
        uint64_t offset;
        int exact;
        int consistent;
        const char *node;
        const char *note;
        uint32_t pid;
        const char *state;
        int with_schedules;
        int only_longer;
        const struct dlock_due *due;
        uint64_t fixed_ms;
        int signaled;
        int killed_processes;
        uint64_t unrecorded;
};

int dlock_new(struct dlock **ret_dlock, const char *servers, char *error, size_t error_size);
struct dlock *dlock_free(struct dlock *dlock);
int dlock_set_client(struct dlock *dlock, const char *client);
const char *dlock_get_client(const struct dlock *dlock);
int dlock_set_timeout(struct dlock *dlock, uint32_t timeout_ms);
const char *dlock_get_error(const struct dlock *dlock);
int dlock_ask(struct dlock *dlock, const struct dlock_request *request, struct dlock_answer *ret_answer);
int dlock_preempt(struct dlock *dlock, const char *lock, struct dlock_answer *ret_answer);
int dlock_release(struct dlock *dlock, const char *lock, struct dlock_answer *ret_answer);
int dlock_release_token(struct dlock *dlock, const char *lock, uint64_t token, struct dlock_answer *ret_answer);
int dlock_check(struct dlock *dlock, const char *lock, struct dlock_answer *ret_answer);
int dlock_check_consistent(struct dlock *dlock, const char *lock, struct dlock_answer *ret_answer);
int dlock_show(struct dlock *dlock, const char *lock, int consistent, struct dlock_answer *ret_answer);
int dlock_list(struct dlock *dlock, const char *prefix, const char *after, uint32_t limit,
               struct dlock_answer *ret_answer);
int dlock_history(struct dlock *dlock, const char *lock, uint64_t after_index, uint32_t limit,
                  struct dlock_answer *ret_answer);
int dlock_status(struct dlock *dlock, struct dlock_answer *ret_answer);
int dlock_observe(struct dlock *dlock, const char *lock, int consistent, uint32_t timeout_ms,
                  struct dlock_answer *ret_answer);
int dlock_members(struct dlock *dlock, struct dlock_answer *ret_answer);
int dlock_transfer(struct dlock *dlock, const char *node, struct dlock_answer *ret_answer);
int dlock_remove(struct dlock *dlock, const char *node, struct dlock_answer *ret_answer);
int dlock_backup(struct dlock *dlock, uint64_t backup, uint64_t offset, struct dlock_answer *ret_answer);
struct dlock_hold;

enum dlock_hold_state {
        DLOCK_HELD = 1,
        DLOCK_AT_RISK = 2,
        DLOCK_LOST = 3,
};

typedef void (*dlock_hold_handler)(struct dlock_hold *hold, enum dlock_hold_state state, void *userdata);
int dlock_hold_new(struct dlock_hold **ret_hold, struct dlock *dlock, const struct dlock_answer *answer,
                   uint32_t stop_ms, dlock_hold_handler handler, void *userdata);
int dlock_hold_bind(struct dlock_hold *hold);
int dlock_hold_renew_often(struct dlock_hold *hold);
struct dlock_hold *dlock_hold_free(struct dlock_hold *hold);
enum dlock_hold_state dlock_hold_get_state(const struct dlock_hold *hold);
uint64_t dlock_hold_get_session(const struct dlock_hold *hold);
uint64_t dlock_hold_get_deadline(const struct dlock_hold *hold);
const char *dlock_hold_get_reason(const struct dlock_hold *hold);
struct dlock_hold *dlock_hold_next_changed(struct dlock *dlock);
struct dlock_watch;
int dlock_watch_new(struct dlock_watch **ret_watch, struct dlock *dlock, const char *lock, int exact,
                    uint64_t after_index);
struct dlock_watch *dlock_watch_free(struct dlock_watch *watch);
int dlock_watch_next(struct dlock_watch *watch, struct dlock_change *ret_change);
int dlock_watch_wait(struct dlock_watch *watch, uint32_t timeout_ms, struct dlock_change *ret_change);
uint64_t dlock_watch_get_index(const struct dlock_watch *watch);
enum dlock_outcome dlock_watch_get_outcome(const struct dlock_watch *watch);
const char *dlock_watch_get_reason(const struct dlock_watch *watch);
const char *dlock_change_name(int kind);
int dlock_fence(const char *file, uint64_t token, int wait, uint64_t *ret_highest);
int64_t dlock_submit(struct dlock *dlock, const struct dlock_request *request);
int dlock_give_up(struct dlock *dlock, uint64_t id);
const char *dlock_get_wait_reason(const struct dlock *dlock, uint64_t id);
int dlock_get_fd(const struct dlock *dlock);
int dlock_get_events(const struct dlock *dlock);
int dlock_get_timeout(const struct dlock *dlock);
int dlock_process(struct dlock *dlock);
int dlock_next(struct dlock *dlock, struct dlock_answer *ret_answer);
int dlock_ask_sized(struct dlock *dlock, const struct dlock_request *request, struct dlock_answer *ret_answer,
                    size_t request_size, size_t answer_size);
int64_t dlock_submit_sized(struct dlock *dlock, const struct dlock_request *request, size_t request_size);
int dlock_next_sized(struct dlock *dlock, struct dlock_answer *ret_answer, size_t answer_size);
int dlock_preempt_sized(struct dlock *dlock, const char *lock, struct dlock_answer *ret_answer, size_t answer_size);
int dlock_release_sized(struct dlock *dlock, const char *lock, struct dlock_answer *ret_answer, size_t answer_size);
int dlock_release_token_sized(struct dlock *dlock, const char *lock, uint64_t token, struct dlock_answer *ret_answer,
                              size_t answer_size);
int dlock_check_sized(struct dlock *dlock, const char *lock, struct dlock_answer *ret_answer, size_t answer_size);
int dlock_check_consistent_sized(struct dlock *dlock, const char *lock, struct dlock_answer *ret_answer,
                                 size_t answer_size);
int dlock_show_sized(struct dlock *dlock, const char *lock, int consistent, struct dlock_answer *ret_answer,
                     size_t answer_size);
int dlock_list_sized(struct dlock *dlock, const char *prefix, const char *after, uint32_t limit,
                     struct dlock_answer *ret_answer, size_t answer_size);
int dlock_history_sized(struct dlock *dlock, const char *lock, uint64_t after_index, uint32_t limit,
                        struct dlock_answer *ret_answer, size_t answer_size);
int dlock_status_sized(struct dlock *dlock, struct dlock_answer *ret_answer, size_t answer_size);
int dlock_observe_sized(struct dlock *dlock, const char *lock, int consistent, uint32_t timeout_ms,
                        struct dlock_answer *ret_answer, size_t answer_size);
int dlock_members_sized(struct dlock *dlock, struct dlock_answer *ret_answer, size_t answer_size);
int dlock_transfer_sized(struct dlock *dlock, const char *node, struct dlock_answer *ret_answer, size_t answer_size);
int dlock_remove_sized(struct dlock *dlock, const char *node, struct dlock_answer *ret_answer, size_t answer_size);
int dlock_backup_sized(struct dlock *dlock, uint64_t backup, uint64_t offset, struct dlock_answer *ret_answer,
                       size_t answer_size);
#define dlock_ask(...) dlock_ask_sized(__VA_ARGS__, sizeof(struct dlock_request), sizeof(struct dlock_answer))
#define dlock_submit(...) dlock_submit_sized(__VA_ARGS__, sizeof(struct dlock_request))
#define dlock_next(...) dlock_next_sized(__VA_ARGS__, sizeof(struct dlock_answer))
#define dlock_preempt(...) dlock_preempt_sized(__VA_ARGS__, sizeof(struct dlock_answer))
#define dlock_release(...) dlock_release_sized(__VA_ARGS__, sizeof(struct dlock_answer))
#define dlock_release_token(...) dlock_release_token_sized(__VA_ARGS__, sizeof(struct dlock_answer))
#define dlock_check(...) dlock_check_sized(__VA_ARGS__, sizeof(struct dlock_answer))
#define dlock_check_consistent(...) dlock_check_consistent_sized(__VA_ARGS__, sizeof(struct dlock_answer))
#define dlock_show(...) dlock_show_sized(__VA_ARGS__, sizeof(struct dlock_answer))
#define dlock_list(...) dlock_list_sized(__VA_ARGS__, sizeof(struct dlock_answer))
#define dlock_history(...) dlock_history_sized(__VA_ARGS__, sizeof(struct dlock_answer))
#define dlock_status(...) dlock_status_sized(__VA_ARGS__, sizeof(struct dlock_answer))
#define dlock_observe(...) dlock_observe_sized(__VA_ARGS__, sizeof(struct dlock_answer))
#define dlock_members(...) dlock_members_sized(__VA_ARGS__, sizeof(struct dlock_answer))
#define dlock_transfer(...) dlock_transfer_sized(__VA_ARGS__, sizeof(struct dlock_answer))
#define dlock_remove(...) dlock_remove_sized(__VA_ARGS__, sizeof(struct dlock_answer))
#define dlock_backup(...) dlock_backup_sized(__VA_ARGS__, sizeof(struct dlock_answer))
const char *dlock_answer_state(const struct dlock_answer *answer, size_t row);
const char *dlock_answer_requester(const struct dlock_answer *answer, size_t event);
struct dlock_answer *dlock_answer_keep(struct dlock *dlock);
struct dlock_answer *dlock_answer_free(struct dlock_answer *answer);
int dlock_get_cluster(struct dlock *dlock, char *buffer, size_t size);
int dlock_forget_cluster(struct dlock *dlock);
const char *dlock_outcome_name(enum dlock_outcome outcome);
const char *dlock_cause_name(int cause);
int dlock_cause_is_temporary(int cause);
const char *dlock_version(void);
#ifdef __GNUC__
#pragma GCC visibility pop
#endif
#ifdef __cplusplus
}
#endif
#endif
