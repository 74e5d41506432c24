/* protect.c - reads, chooses and sets the rule for the lock of a service. */
#include "protect.h"

#include <string.h>

#include "base/text.h"
#include "report/members.h"
#include "report/requests.h"
#include "report/rules.h"
#include "service.h"
#include "stop_locks.h"

#define HOLD_USER "dlock-hold"
/* A plain user name does not apply on guests. */
#define HOLD_USER_WITH_GUESTS HOLD_USER "@*"
/* No hold unit runs as root, so this rule keeps them all out. */
#define NO_HOLD_USER "root"
/* An upgrade waits this long for each service while the cluster is down. */
#define ANSWER_MS 5000

/* --- requests: each returns why it has failed, or NULL --- */

static const char *ask(const struct tool *tool, struct dlock_request request, struct dlock_answer *ret_answer)
{
        request.timeout_ms = tool->timeout_ms ?: ANSWER_MS;
        if (dlock_ask(tool->dlock, &request, ret_answer) < 0)
                return phrase("%s", dlock_get_error(tool->dlock));
        return answer_is_yes_or_no(ret_answer) ? NULL : phrase("%s", ret_answer->reason);
}

/* If no rule covers the lock, the name and the users of the result are "". */
static const char *read_covering_rule(const struct tool *tool, const char *lock, struct reported_rule *ret_rule)
{
        const struct dlock_request request = { .operation = DLOCK_OP_RULES, .lock = lock, .consistent = true };
        struct dlock_answer answer;
        const char *failure = ask(tool, request, &answer);

        if (failure)
                return failure;

        const char *text = answer.data;

        if (!rules_next(&text, ret_rule))
                *ret_rule = (struct reported_rule){ .name = "" };
        return NULL;
}

/* An empty "who" removes the rule. */
static const char *set_rule(const struct tool *tool, const char *lock, const char *who)
{
        struct dlock_answer answer;

        return ask(tool, request_set_rule(lock, who), &answer);
}

/* --- the choice --- */

static bool admits_hold_user(const struct rule_word *word)
{
        return word->user_size == 0 || strcmp(phrase("%.*s", (int)word->user_size, word->user), HOLD_USER) == 0;
}

/* Returns the part of these rights that the hold units have. "@web1 alice" gives "dlock-hold@web1". */
static const char *narrow_to_hold_user(const char *who)
{
        struct rule_word word;
        char *narrowed = "";

        while (rule_take_word(&who, &word)) {
                if (!admits_hold_user(&word))
                        continue;
                phrase_join(&narrowed, " ", HOLD_USER);
                if (word.hosts_size > 0)
                        phrase_add(&narrowed, "@%.*s", (int)word.hosts_size, word.hosts);
        }
        return narrowed;
}

static bool has_guest(const struct tool *tool)
{
        _cleanup_members_ struct members *members = members_ask(tool->dlock);

        for (size_t i = 0; members && i < members->count; i++)
                if (members->all[i].link.guest)
                        return true;
        return false;
}

/* Returns whom the lock's own rule must admit, or "" if nothing is to be changed. */
static const char *choose_users(const struct tool *tool, const char *lock, const struct reported_rule *covering)
{
        if (covering->name[0] == '\0')
                return has_guest(tool) ? HOLD_USER_WITH_GUESTS : HOLD_USER;
        if (strcmp(covering->name, lock) == 0)
                return "";

        const char *narrowed = narrow_to_hold_user(covering->who);

        return strcmp(narrowed, covering->who) == 0 ? "" : narrowed;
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

bool protect_lock(struct tool *tool, const struct setup *setup)
{
        struct reported_rule covering;

        if (tool_open(tool) != EXIT_YES)
                return warn_of_failure(setup, "no node can be asked");

        const char *failure = read_covering_rule(tool, setup->lock, &covering);
        if (failure)
                return warn_of_failure(setup, failure);

        const char *who = choose_users(tool, setup->lock, &covering);
        if (who[0] == '\0')
                return false;

        failure = set_rule(tool, setup->lock, who);
        if (failure)
                return warn_of_failure(setup, failure);
        tool_warn("only root and services may take the lock %s now: \"dlockctl allow\" lists that rule", setup->lock);
        return true;
}

void protect_refuse_excluded_guest(const struct tool *tool, const struct setup *setup, const struct view *view)
{
        struct reported_rule rule;
        struct rule_word word;
        char *words = "";

        if (!view->is_guest || read_covering_rule(tool, setup->lock, &rule) != NULL || rule.name[0] == '\0')
                return;
        for (const char *who = rule.who; rule_take_word(&who, &word);)
                if (admits_hold_user(&word) && rule_word_has_host(&word, view->here, /* is_guest= */ true))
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
                   /* last_holder= */ NULL);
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
