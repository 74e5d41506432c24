/* outcome.c - turns the replica's answers to changes and to operators' requests into results for clients. */
#include "dlockd/clients/outcome.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/cleanup.h"
#include "dlockd/clients/page.h"
#include "lock/rules.h"

/* These tables translate each outcome of the replica into what the client gets: an outcome of the protocol, a cause and
 * a reason. For changes, refine_result may then replace parts of the result. In particular, it writes the reasons that
 * contain values known only at run time. Some outcomes need no reason, and keep the empty one. */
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
                               "this job belongs to another user: only that user and root may change it" },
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
        [ADMIN_NOT_CAUGHT_UP] = { WIRE_UNKNOWN, DLOCK_CAUSE_NONE,
                                  "this node was not connected to the leader, or not up to date, in time; "
                                  "the request may still take effect" },
        [ADMIN_LAST_VOTER] = { WIRE_REJECTED, DLOCK_CAUSE_INVALID,
                               "this is the only voter that serves clients: let another host join first" },
        [ADMIN_NO_MAJORITY_LEFT] = { WIRE_REJECTED, DLOCK_CAUSE_NOT_READY,
                                     "too few of the other voters are connected to continue without this one" },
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
        [ADMIN_NOT_LEADER] = { WIRE_UNKNOWN, DLOCK_CAUSE_NONE, "no leader in time" },
};

#define WRITE_REASON(reason, ...) (void)snprintf(reason, LIMIT_REASON_BYTES + 1, __VA_ARGS__)

static struct wire_result result_of(const struct reply *reply)
{
        struct wire_result result = { .outcome = reply->outcome, .cause = reply->cause, .leader_age_ms = -1 };

        memcpy(result.reason, reply->reason, strnlen(reply->reason, sizeof(result.reason) - 1));
        return result;
}

/* After a restore or a recovery, the cluster is "quiet": it grants no locks for a while. This writes the reason for
 * that. The parameter "ms" is the remaining time, which is shown in seconds, rounded up. */
static void explain_quiet(uint64_t ms, char reason[LIMIT_REASON_BYTES + 1])
{
        WRITE_REASON(reason,
                     "the cluster was restored or recovered, and grants no locks for another %" PRIu64
                     " s, until earlier leases have expired",
                     (ms + 999) / 1000);
}

void outcome_tell_quiet(const struct daemon *daemon, char reason[LIMIT_REASON_BYTES + 1])
{
        uint64_t until = lock_table_quiet_until(replica_table(daemon->replica)),
                 now = replica_cluster_ms(daemon->replica);

        if (until > now)
                explain_quiet(until - now, reason);
}

/* Sets free_in_ms to the rest of the lock-delay, and writes the reason with that time rounded up to tenths of a second.
 * The lock-delay may have ended since the leader refused the request. In that case, free_in_ms is 1, because 0 would
 * tell the client that no lock-delay caused the refusal. */
static void explain_delay(const struct daemon *daemon, const struct replica_answer *answer, struct wire_result *result)
{
        uint64_t until = answer->until_cluster_ms, now = replica_cluster_ms(daemon->replica);

        result->free_in_ms = until > now ? (uint32_t)MIN(until - now, (uint64_t)LIMIT_DELAY_MS) : 1;
        WRITE_REASON(result->reason, "free in %" PRIu32 ".%" PRIu32 " s (lock-delay after %s lost it)",
                     (result->free_in_ms + 99) / 1000, (result->free_in_ms + 99) / 100 % 10, answer->owner.text);
}

/* Writes which limit was reached. In an answer with LOCK_FULL, the field "token" is no fencing token. It is an enum
 * lock_limit, plus the flag LOCK_LIMIT_OF_USER if the limit is the one for a single user. A leader of an older version
 * sends 0. */
static void explain_limit(uint64_t token, char reason[LIMIT_REASON_BYTES + 1])
{
        static const char *const names[LOCK_LIMIT_END] = {
                [LOCK_LIMIT_LOCKS] = "locks, held or waited for",
                [LOCK_LIMIT_SESSIONS] = "sessions and leases",
                [LOCK_LIMIT_WAITERS] = "waiters",
                [LOCK_LIMIT_PERIODS] = "locks with a period",
                [LOCK_LIMIT_RESULTS] = "requests within 10 minutes",
        };
        bool of_user = token & LOCK_LIMIT_OF_USER;
        const char *who = of_user ? "a user" : "the cluster";
        uint64_t limit = token & ~(uint64_t)LOCK_LIMIT_OF_USER;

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
                /* outcome_tell_quiet writes nothing if the cluster has stopped being quiet since the leader refused. So
                 * first write a fallback for 1 ms, which the text rounds up to "1 s". */
                explain_quiet(1, reason);
                outcome_tell_quiet(daemon, reason);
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
                /* In this answer, "token" identifies the rule, and "owner" is the name of the refused user, or empty
                 * for a client over TCP. The client must not take them for a hold, so they are cleared. */
                result->token = 0;
                result->owner = (struct client_id){ .size = 0 };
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
                /* The meaning depends on the request. A PREEMPT has named a session that it cannot use. An AWAIT has
                 * found that its waiter is gone. A KEEP, BEGIN, DUE or EXTEND has found that an operator broke the
                 * lock. Other requests keep the result from the table. */
                if (type == WIRE_PREEMPT) {
                        result->outcome = WIRE_REJECTED;
                } else if (type == WIRE_AWAIT) {
                        WRITE_REASON(reason, "no longer waiting: the session has ended, or the wait was given up");
                } else if (type == WIRE_KEEP || type == WIRE_BEGIN || type == WIRE_DUE || type == WIRE_EXTEND) {
                        result->cause = DLOCK_CAUSE_BROKEN;
                        WRITE_REASON(reason, "an operator broke this lock: it becomes free when its lease expires");
                }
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
        /* With LOCK_FULL and LOCK_OTHER_TTL, answer->token is a limit or a time to live. With LOCK_TOO_SOON and
         * LOCK_DELAYED, answer->owner is a former holder. The client would mistake these for a real token or the
         * current holder. So they are not copied, and appear only in the reason. */
        if (answer->outcome != LOCK_FULL && answer->outcome != LOCK_OTHER_TTL)
                ret_result->token = answer->token;
        if (answer->outcome != LOCK_TOO_SOON && answer->outcome != LOCK_DELAYED)
                ret_result->owner = answer->owner;
        refine_result(daemon, type, answer, ret_result);
}

void outcome_of_admin(enum admin_outcome outcome, struct wire_result *ret_result)
{
        *ret_result = result_of(&admins[outcome]);
}
