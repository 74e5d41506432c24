#include "redis/refusal.h"

#include <pwd.h>
#include <unistd.h>

#include "base/diag.h"
#include "gateway/limit.h"

void refusal_write_unavailable(struct reply *reply, const char *reason)
{
        reply_fail(reply, CODE_UNAVAILABLE "%s", reason);
}

static void advise_rule(struct reply *reply, const char *reason, const char *warning)
{
        const struct passwd *user = getpwuid(geteuid());
        const char *name = user && user->pw_uid != 0 ? user->pw_name : "dlock-redis";

        reply_fail(reply, CODE_FORBIDDEN "%s. Run as root%s: dlockctl allow " KEY_PREFIX " %s", reason, warning, name);
}

void refusal_write_missing_rule(struct reply *reply)
{
        advise_rule(reply, "no rule says who may acquire the locks below " KEY_PREFIX, /* warning= */ "");
}

void refusal_write_answer(struct reply *reply, const struct dlock_answer *answer)
{
        if (answer->cause == DLOCK_CAUSE_RULE_TCP) {
                refusal_write_unavailable(reply,
                                          "rules refuse clients over TCP: name the socket of a node in DLOCK_SERVER");
        } else if (answer->cause == DLOCK_CAUSE_RULE) {
                /* "dlockctl allow" replaces an existing rule. */
                advise_rule(reply, answer->reason, ", and append those who must stay allowed");
        } else {
                reply_fail(reply, CODE_UNAVAILABLE "%s: %s", dlock_outcome_name(answer->outcome), answer->reason);
                reply->kind = answer->cause ? dlock_cause_name(answer->cause) : dlock_outcome_name(answer->outcome);
        }
}

void refusal_log(const struct reply *reply)
{
        /* An error is sent as "-TEXT\r\n". The log gets it without these three bytes of framing. */
        if (reply->kind && reply_has_failed(reply) && gateway_may_log(reply->kind))
                diag_warning("refused a command: %.*s", (int)reply->bytes.size - 3,
                             (const char *)reply->bytes.data + 1);
}

bool refusal_is_expected(struct word command)
{
        return word_is(command, "client") || word_is(command, "command") || word_is(command, "config") ||
               word_is(command, "cluster") || word_is(command, "sentinel") || word_is(command, "hello");
}
