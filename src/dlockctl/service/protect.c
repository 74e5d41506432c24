/* protect.c - what "service add" and "service remove" do to the rule of the service's lock. */
#include "protect.h"

#include <string.h>

#include "base/text.h"
#include "report/members.h"
#include "report/reservation.h"
#include "service.h"
#include "stop_locks.h"

/* A plain user name does not apply on guests. */
#define HOLD_USER_WITH_GUESTS HOLD_USER "@*"
/* No hold unit runs as root, so this rule keeps them all out. */
#define NO_HOLD_USER "root"

/* --- requests: each returns why it has failed, or NULL --- */

static uint32_t choose_timeout_ms(const struct tool *tool)
{
        return tool->timeout_ms ?: PROTECT_ANSWER_MS;
}

static const char *read_covering_rule(const struct tool *tool, const char *lock, struct reported_rule *ret_rule)
{
        return reservation_read_rule(tool->dlock, choose_timeout_ms(tool), lock, ret_rule).failure;
}

static const char *set_rule(const struct tool *tool, const char *lock, const char *who)
{
        return reservation_set_rule(tool->dlock, choose_timeout_ms(tool), lock, who).failure;
}

/* --- the steps of "add" and "remove" --- */

static bool warn_of_failure(const struct setup *setup, const char *failure)
{
        tool_warn(
                "cannot make sure that only root and services may take the lock %s: %s. To try again, run "
                "\"dlockctl service add --again %s\" on a host that is no guest",
                setup->lock, failure, words_quote(setup->name));
        return false;
}

void protect_tell_of_rule(const char *lock)
{
        tool_warn("only root and services may take the lock %s now: \"dlockctl allow\" lists that rule", lock);
}

bool protect_lock(struct tool *tool, const struct setup *setup)
{
        if (tool_open(tool) != EXIT_YES)
                return warn_of_failure(setup, "no node can be asked");

        const struct reservation result =
                reservation_make(tool->dlock, choose_timeout_ms(tool), setup->lock, HOLD_USER);

        if (result.failure)
                return warn_of_failure(setup, result.failure);
        if (result.has_set_rule)
                protect_tell_of_rule(setup->lock);
        return result.has_set_rule;
}

void protect_refuse_excluded_guest(const struct tool *tool, const struct setup *setup, const struct view *view)
{
        struct reported_rule rule;
        struct rule_word word;
        char *words = "";

        if (!view->is_guest || read_covering_rule(tool, setup->lock, &rule) != NULL || rule.name[0] == '\0')
                return;
        for (const char *who = rule.who; rule_take_word(&who, &word);)
                if (reservation_word_admits(&word, HOLD_USER) &&
                    rule_word_has_host(&word, view->here, /* is_guest= */ true))
                        return;

        for (char *rest = rule.who; rest;)
                phrase_join(&words, " ", words_quote(strsep(&rest, " ")));
        tool_die(EXIT_USAGE,
                 "nothing was changed, because the rule for %s does not admit this guest: run "
                 "\"dlockctl allow %s %s " HOLD_USER "@%s\" on a host that is no guest, and then this command again",
                 rule.name, words_quote(setup->lock), words, view->here);
}

/* Returns the name of a host that may have the service, but cannot show that in the queue now. Otherwise NULL. */
static const char *find_absent_host(const struct tool *tool)
{
        _cleanup_members_ struct members *members = members_ask(tool->dlock);

        if (!members)
                return "a member";
        for (size_t i = 0; i < members->count; i++)
                if (!member_answers(&members->all[i]) && !members->all[i].witness)
                        return members_label(members, members->all[i].name);
        return NULL;
}

const char *protect_find_uncontrolled_host(const struct tool *tool, const struct setup *setup, const struct view *view)
{
        /* A guest can neither set a rule nor stop a service, and a very long name has no stop lock. */
        return view->is_guest || setup->stop_lock[0] == '\0' ? find_absent_host(tool) : NULL;
}

static void keep_out_by_stop(const struct tool *tool, const struct setup *setup, const char *absent)
{
        stop_begin(tool, setup, phrase("removed on %s while a host was away", host_own_name()),
                   /* state= */ NULL);
        tool_warn("%s is away, and may still have %s. So the cluster lists it as stopped, and no host starts it",
                  absent, setup->name);
}

static const char *keep_out_by_rule(const struct tool *tool, const struct setup *setup, const char *absent)
{
        const char *failure = set_rule(tool, setup->lock, NO_HOLD_USER);

        if (!failure)
                tool_warn(
                        "%s is away, and may still have %s. So a rule keeps all hosts from taking its lock. "
                        "When no host has the service, run \"dlockctl allow --remove %s\"",
                        absent, setup->name, words_quote(setup->lock));
        return failure;
}

bool protect_end(const struct tool *tool, const struct setup *setup)
{
        struct reported_rule rule;
        const char *failure = read_covering_rule(tool, setup->lock, &rule);

        if (!failure) {
                const bool has_own_rule = strcmp(rule.name, setup->lock) == 0;
                const bool is_chosen =
                        has_own_rule && !TEXT_IS_ONE_OF(rule.who, HOLD_USER, HOLD_USER_WITH_GUESTS, NO_HOLD_USER);
                const char *absent = find_absent_host(tool);

                if (absent && is_chosen) {
                        keep_out_by_stop(tool, setup, absent);
                        return true;
                }
                if (absent)
                        failure = keep_out_by_rule(tool, setup, absent);
                else if (has_own_rule && TEXT_IS_ONE_OF(rule.who, HOLD_USER, HOLD_USER_WITH_GUESTS))
                        failure = set_rule(tool, setup->lock, /* who= */ "");
        }
        if (failure)
                tool_warn(
                        "cannot change the rule for the lock %s: %s. When no host has the service, run "
                        "\"dlockctl allow --remove %s\"",
                        setup->lock, failure, words_quote(setup->lock));
        return false;
}

void protect_reopen(const struct tool *tool, const struct setup *setup)
{
        struct reported_rule rule;

        if (read_covering_rule(tool, setup->lock, &rule) != NULL)
                return;
        /* After a failure, the hold unit tells that the rule refuses it. */
        if (strcmp(rule.name, setup->lock) == 0 && strcmp(rule.who, NO_HOLD_USER) == 0)
                (void)set_rule(tool, setup->lock, /* who= */ "");
}
