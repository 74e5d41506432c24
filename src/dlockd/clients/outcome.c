/* outcome.c - turns the replica's answers to changes and to operators' requests into results for clients.
 *
 * A result has an outcome of the protocol, a cause for programs, and a reason for people. Two tables give these for
 * each outcome of the replica. For a change, refine_result then adds what depends on the request or on the answer.
 *
 * The fields "token" and "owner" of an answer normally describe a hold, and are passed on to the client. But some
 * refusals carry other facts in them, which go only into the reason:
 *
 *   outcome          token                        owner
 *   LOCK_FULL        the limit that was reached
 *   LOCK_OTHER_TTL   the expected time to live
 *   LOCK_FORBIDDEN   the rule                     the refused user; empty for a client over TCP
 *   LOCK_TOO_SOON                                 the former holder
 *   LOCK_DELAYED                                  the former holder */
#include "dlockd/clients/outcome.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/cleanup.h"
#include "dlockd/clients/page.h"
#include "lock/rules.h"

/* An empty reason is either not needed, or is written by refine_result. */
static const struct reply changes[] = {
        [LOCK_YES] = { WIRE_YES, DLOCK_CAUSE_NONE, "" },
        [LOCK_HELD] = { WIRE_NO, DLOCK_CAUSE_HELD, "" },
        [LOCK_NOT_OWNER] = { WIRE_NO, DLOCK_CAUSE_NOT_HELD, "" },
        [LOCK_FOREIGN_CLIENT] = { WIRE_REJECTED, DLOCK_CAUSE_FOREIGN_CLIENT,
                                  "this client id belongs to another user or host: expected an id of your own" },
        [LOCK_FULL] = { WIRE_REJECTED, DLOCK_CAUSE_LIMIT, "" },
        [LOCK_UNKNOWN] = { WIRE_UNKNOWN, DLOCK_CAUSE_NONE, "no answer in time: it may have happened or not" },
        [LOCK_NO_LEADER] = { WIRE_UNKNOWN, DLOCK_CAUSE_NONE, "no leader with a majority in time" },
        [LOCK_NOT_LEADER] = { WIRE_UNKNOWN, DLOCK_CAUSE_NONE, "no leader with a majority in time" },
        [LOCK_NO_SESSION] = { WIRE_NO, DLOCK_CAUSE_ENDED,
                              "no such session: it has ended, belongs to another client, or is a lease" },
        [LOCK_TOO_SOON] = { WIRE_NO, DLOCK_CAUSE_TOO_SOON, "" },
        [LOCK_QUIET] = { WIRE_REJECTED, DLOCK_CAUSE_RECOVERING, "" },
        [LOCK_LATER] = { WIRE_UNKNOWN, DLOCK_CAUSE_NONE,
                         "an earlier change of the lock or its rule did not finish in time" },
        [LOCK_WAITING] = { WIRE_WAITING, DLOCK_CAUSE_NONE, "" },
        [LOCK_REENTERED] = { WIRE_REENTERED, DLOCK_CAUSE_NONE, "" },
        [LOCK_NOT_ALONE] = { WIRE_REJECTED, DLOCK_CAUSE_INVALID,
                             "this lock shares a session or lease with others, "
                             "so it can only be broken at once (--now)" },
        [LOCK_DELAYED] = { WIRE_NO, DLOCK_CAUSE_LOCK_DELAY, "" },
        [LOCK_OTHER_TTL] = { WIRE_REJECTED, DLOCK_CAUSE_INVALID, "" },
        [LOCK_ENDED] = { WIRE_NO, DLOCK_CAUSE_ENDED, "the session or lease has ended" },
        [LOCK_BROKEN] = { WIRE_NO, DLOCK_CAUSE_BROKEN, "an operator broke the lock" },
        [LOCK_OLD_MEMBER] = { WIRE_REJECTED, DLOCK_CAUSE_OLD_VERSION,
                              "a member of the cluster runs an older version that cannot do this: upgrade it first" },
        [LOCK_FORBIDDEN] = { WIRE_REJECTED, DLOCK_CAUSE_RULE, "" },
        [LOCK_NAMELESS] = { WIRE_UNKNOWN, DLOCK_CAUSE_NONE,
                            "a rule needs the name of this user, and the node could not look it up in time" },
        [LOCK_FOREIGN_JOB] = { WIRE_REJECTED, DLOCK_CAUSE_PERMISSION,
                               "this job belongs to another user: choose another name, or see "
                               "dlock-jobs-reference(7)" },
        [LOCK_OTHER_LEASE] = { WIRE_REJECTED, DLOCK_CAUSE_INVALID,
                               "this lease has a fixed end, so it cannot be renewed" },
        [LOCK_GUEST] = { WIRE_REJECTED, DLOCK_CAUSE_PERMISSION,
                         "this host is a guest of the cluster: run the command on a member that is no guest" },
};

static const struct reply admins[] = {
        [ADMIN_DONE] = { WIRE_YES, DLOCK_CAUSE_NONE, "" },
        [ADMIN_NO_SUCH_NODE] = { WIRE_REJECTED, DLOCK_CAUSE_NOT_FOUND,
                                 "no member has this name; \"dlockctl members\" lists the members" },
        [ADMIN_NOT_A_VOTER] = { WIRE_REJECTED, DLOCK_CAUSE_INVALID, "this node does not vote, so it cannot lead" },
        [ADMIN_NOT_CAUGHT_UP] = { WIRE_UNKNOWN, DLOCK_CAUSE_NONE, "this node has not taken over in time" },
        [ADMIN_LAST_VOTER] = { WIRE_REJECTED, DLOCK_CAUSE_INVALID,
                               "this is the only voter that serves clients: let another host join first" },
        [ADMIN_NO_MAJORITY_LEFT] = { WIRE_REJECTED, DLOCK_CAUSE_NOT_READY,
                                     "too few of the other voters work to continue without this one: "
                                     "a voter does not answer the leader, writes too slowly, or is shutting down" },
        [ADMIN_LATER] = { WIRE_UNKNOWN, DLOCK_CAUSE_NONE,
                          "no leader with a majority in time, or another change was in progress; "
                          "the request may still take effect" },
        [ADMIN_WITNESS] = { WIRE_REJECTED, DLOCK_CAUSE_INVALID,
                            "this node is a witness, which leads only while no other node can: "
                            "expected a node that serves clients" },
        [ADMIN_HAD_NOTHING] = { WIRE_NO, DLOCK_CAUSE_NOT_FOUND, "" },
        [ADMIN_GOES_ON] = { WIRE_UNKNOWN, DLOCK_CAUSE_NONE,
                            "not everything has ended in time, but the rest will; repeat the command to wait for it" },
        [ADMIN_OLD_MEMBER] = { WIRE_REJECTED, DLOCK_CAUSE_OLD_VERSION,
                               "a member of the cluster runs an older version that cannot do this: "
                               "upgrade it first; \"dlockctl members\" lists the members" },
        [ADMIN_FOREIGN_GRANT] = { WIRE_REJECTED, DLOCK_CAUSE_PERMISSION,
                                  "only root, the user of the nodes and the user who acquired the lock can do this, "
                                  "through the Unix socket of a node" },
        [ADMIN_GUEST] = { WIRE_REJECTED, DLOCK_CAUSE_PERMISSION,
                          "this host is a guest of the cluster: run the command on a host whose node votes" },
        [ADMIN_TOO_MANY_INVITES] = { WIRE_REJECTED, DLOCK_CAUSE_LIMIT,
                                     "16 codes are open, which is the limit: \"dlockctl invite --list\" shows them, "
                                     "and \"dlockctl invite --cancel\" cancels one" },
        [ADMIN_NO_SUCH_INVITE] = { WIRE_REJECTED, DLOCK_CAUSE_NOT_FOUND,
                                   "no open code has this id; \"dlockctl invite --list\" lists them" },
        [ADMIN_CONNECTED] = { WIRE_REJECTED, DLOCK_CAUSE_INVALID,
                              "the node of this name is connected: stop it first, or invite without a name" },
        [ADMIN_NO_SUCH_RULE] = { WIRE_NO, DLOCK_CAUSE_NOT_FOUND, "" },
        [ADMIN_TOO_MANY_RULES] = { WIRE_REJECTED, DLOCK_CAUSE_LIMIT,
                                   "the cluster has 256 rules, which is the limit: remove one first" },
        [ADMIN_NOT_HOLDER] = { WIRE_NO, DLOCK_CAUSE_NOT_FOUND, "" },
        [ADMIN_TOO_MANY_NEEDS] = { WIRE_REJECTED, DLOCK_CAUSE_LIMIT,
                                   "the cluster has 131,072 records of what jobs and services use, which is the limit: "
                                   "remove some jobs first" },
        [ADMIN_NOT_LEADER] = { WIRE_UNKNOWN, DLOCK_CAUSE_NONE, "no leader in time" },
};

#define WRITE_REASON(reason, ...) (void)snprintf(reason, LIMIT_REASON_BYTES + 1, __VA_ARGS__)

static struct wire_result result_of(const struct reply *reply)
{
        struct wire_result result = { .outcome = reply->outcome, .cause = reply->cause, .leader_age_ms = -1 };

        memcpy(result.reason, reply->reason, strnlen(reply->reason, sizeof(result.reason) - 1));
        return result;
}

/* After a restore or a recovery, the cluster is "quiet": it grants no locks for a while. Returns the rest of that time
 * in seconds, rounded up, or 0 if the cluster is not quiet. */
static uint64_t find_quiet_seconds(const struct daemon *daemon)
{
        const uint64_t until_ms = lock_table_quiet_until(replica_table(daemon->replica));
        const uint64_t now_ms = replica_cluster_ms(daemon->replica);

        return until_ms > now_ms ? (until_ms - now_ms + 999) / 1000 : 0;
}

static void explain_quiet(uint64_t seconds, char reason[LIMIT_REASON_BYTES + 1])
{
        WRITE_REASON(reason,
                     "the cluster was restored or recovered, and grants no locks for another %" PRIu64
                     " s, until earlier leases have expired",
                     seconds);
}

/* Writes the reason if the cluster is quiet. Otherwise it leaves the reason as it is. */
void outcome_tell_quiet(const struct daemon *daemon, char reason[LIMIT_REASON_BYTES + 1])
{
        const uint64_t seconds = find_quiet_seconds(daemon);

        if (seconds > 0)
                explain_quiet(seconds, reason);
}

/* Sets free_in_ms to the rest of the lock-delay, and writes the reason with that time rounded up to tenths of a second.
 * The lock-delay may have ended since the leader refused the request. In that case, free_in_ms is 1, because 0 would
 * tell the client that no lock-delay caused the refusal. */
static void explain_delay(const struct daemon *daemon, const struct replica_answer *answer, struct wire_result *result)
{
        uint64_t until = answer->until_cluster_ms, now = replica_cluster_ms(daemon->replica);

        result->free_in_ms = until > now ? (uint32_t)MIN(until - now, (uint64_t)LIMIT_DELAY_MS) : 1;
        const uint32_t tenths = (result->free_in_ms + 99) / 100;
        WRITE_REASON(result->reason, "free in %" PRIu32 ".%" PRIu32 " s (lock-delay after %s lost it)", tenths / 10,
                     tenths % 10, answer->owner.text);
}

/* Writes which limit was reached. The code is an enum lock_limit, plus the flag LOCK_LIMIT_OF_USER if the limit is the
 * one for a single user. */
static void explain_limit(uint64_t code, char reason[LIMIT_REASON_BYTES + 1])
{
        static const char *const names[LOCK_LIMIT_END] = {
                [LOCK_LIMIT_LOCKS] = "locks, held or waited for",
                [LOCK_LIMIT_SESSIONS] = "sessions and leases",
                [LOCK_LIMIT_WAITERS] = "waiters",
                [LOCK_LIMIT_PERIODS] = "locks with a period",
                [LOCK_LIMIT_RESULTS] = "requests within 10 minutes",
        };
        bool of_user = code & LOCK_LIMIT_OF_USER;
        const char *who = of_user ? "a user" : "the cluster";
        uint64_t limit = code & ~(uint64_t)LOCK_LIMIT_OF_USER;

        if (limit == LOCK_LIMIT_BYTES)
                WRITE_REASON(reason, "limit reached: a user may have at most %d MiB of lock names and notes",
                             LIMIT_USER_BYTES >> 20);
        else if (limit == LOCK_LIMIT_JOBS)
                WRITE_REASON(reason, "limit reached: %s may have at most %d jobs", who,
                             LIMIT_JOBS / (of_user ? LIMIT_USERS : 1));
        else if (limit == 0 || limit >= LOCK_LIMIT_END)
                WRITE_REASON(reason, "the cluster has reached its limit of locks, sessions or recent requests");
        else
                WRITE_REASON(reason, "limit reached: %s may have at most %zu %s", who,
                             lock_limit_most((enum lock_limit)limit, of_user), names[limit]);
}

/* LOCK_NO_SESSION means something different for each type of request. */
static void refine_no_session(enum wire_type type, struct wire_result *result)
{
        if (type == WIRE_PREEMPT) {
                result->outcome = WIRE_REJECTED; /* it has named a session that it cannot use */
        } else if (type == WIRE_AWAIT) {
                WRITE_REASON(result->reason, "no longer waiting: the session has ended, or the wait was given up");
        } else if (type == WIRE_KEEP || type == WIRE_BEGIN || type == WIRE_DUE || type == WIRE_EXTEND) {
                result->cause = DLOCK_CAUSE_BROKEN;
                WRITE_REASON(result->reason, "an operator broke this lock: it becomes free when its lease expires");
        }
}

/* Corrects the result from the table "changes" where it depends on more than the replica's outcome: for example on the
 * type of the request, or on a value in the answer. */
static void refine_result(const struct daemon *daemon, enum wire_type type, const struct replica_answer *answer,
                          struct wire_result *result)
{
        char *reason = result->reason;

        switch ((int)answer->outcome) {
        case LOCK_HELD:
                if (answer->owner.size > 0)
                        break;
                result->cause = DLOCK_CAUSE_RESERVED;
                WRITE_REASON(reason, "it is free, but reserved for an earlier waiter that also waits for other locks");
                break;
        case LOCK_NOT_OWNER:
                if (type == WIRE_REMOVE_JOB)
                        result->cause = DLOCK_CAUSE_NOT_FOUND;
                break;
        case LOCK_WAITING:
                outcome_tell_quiet(daemon, reason);
                break;
        case LOCK_QUIET:
                /* The quiet time may have ended since the leader refused. The reason then says "1 s". */
                explain_quiet(find_quiet_seconds(daemon) ?: 1, reason);
                break;
        case LOCK_TOO_SOON:
                WRITE_REASON(reason, "already granted within the period, to %s", answer->owner.text);
                break;
        case LOCK_DELAYED:
                explain_delay(daemon, answer, result);
                break;
        case LOCK_FULL:
                explain_limit(answer->token, reason);
                break;
        case LOCK_FORBIDDEN:
                lock_rules_explain(lock_table_rules(replica_table(daemon->replica)), &answer->told, daemon->config.name,
                                   reason);
                /* In a rejection, "holders" is not a count, but a flag that says that a rule has refused the user. */
                result->holders = WIRE_HOLDERS_FORBIDDEN;
                if (answer->owner.size == 0)
                        result->cause = DLOCK_CAUSE_RULE_TCP;
                break;
        case LOCK_OTHER_TTL:
                WRITE_REASON(reason, "a renewal cannot change the time to live: expected %" PRIu64 ".%03" PRIu64 " s",
                             answer->token / 1000, answer->token % 1000);
                break;
        case LOCK_OTHER_LEASE:
                if (type == WIRE_EXTEND)
                        WRITE_REASON(reason, "this lock has no fixed lease, so it cannot be extended");
                break;
        case LOCK_NO_SESSION:
                refine_no_session(type, result);
                break;
        case LOCK_NO_LEADER:
                WRITE_REASON(reason, "%s", page_why_no_member(daemon) ?: changes[LOCK_NO_LEADER].reason);
                break;
        case LOCK_UNKNOWN:
                if (!raft_has_quorum(replica_raft(daemon->replica)))
                        WRITE_REASON(reason,
                                     "the cluster lost its leader or its majority: it may have happened or not");
                break;
        }
}

void outcome_of_change(const struct daemon *daemon, enum wire_type type, const struct replica_answer *answer,
                       struct wire_result *ret_result)
{
        *ret_result = result_of(&changes[answer->outcome]);
        ret_result->index = answer->index;
        /* The client must not mistake other facts for a token or a holder: see the list at the top of this file. */
        if (answer->outcome != LOCK_FULL && answer->outcome != LOCK_OTHER_TTL && answer->outcome != LOCK_FORBIDDEN)
                ret_result->token = answer->token;
        if (answer->outcome != LOCK_TOO_SOON && answer->outcome != LOCK_DELAYED && answer->outcome != LOCK_FORBIDDEN)
                ret_result->owner = answer->owner;
        refine_result(daemon, type, answer, ret_result);
}

void outcome_of_admin(enum admin_outcome outcome, struct wire_result *ret_result)
{
        *ret_result = result_of(&admins[outcome]);
}
