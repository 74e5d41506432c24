/* reservation.c - reads, chooses and sets the rule for a lock of dlock's own programs. */
#include "report/reservation.h"

#include <string.h>

#include "report/members.h"
#include "report/requests.h"

/* --- requests --- */

static struct reservation ask(struct dlock *dlock, uint32_t timeout_ms, struct dlock_request request,
                              struct dlock_answer *ret_answer)
{
        request.timeout_ms = timeout_ms;
        if (dlock_ask(dlock, &request, ret_answer) < 0)
                return (struct reservation){ .outcome = RESERVATION_UNKNOWN,
                                             .failure = phrase("%s", dlock_get_error(dlock)) };
        if (ret_answer->outcome == DLOCK_YES || ret_answer->outcome == DLOCK_NO)
                return (struct reservation){ .outcome = RESERVATION_DONE };
        return (struct reservation){
                .outcome = ret_answer->outcome == DLOCK_REJECTED ? RESERVATION_REFUSED : RESERVATION_UNKNOWN,
                .failure = phrase("%s", ret_answer->reason),
        };
}

struct reservation reservation_read_rule(struct dlock *dlock, uint32_t timeout_ms, const char *lock,
                                         struct reported_rule *ret_rule)
{
        const struct dlock_request request = { .operation = DLOCK_OP_RULES, .lock = lock, .consistent = true };
        struct dlock_answer answer;
        const struct reservation result = ask(dlock, timeout_ms, request, &answer);

        if (result.failure)
                return result;

        const char *text = answer.data;

        if (!rules_next(&text, ret_rule))
                *ret_rule = (struct reported_rule){ .name = "" };
        return result;
}

struct reservation reservation_set_rule(struct dlock *dlock, uint32_t timeout_ms, const char *lock, const char *who)
{
        struct dlock_answer answer;
        struct reservation result = ask(dlock, timeout_ms, request_set_rule(lock, who), &answer);

        result.has_set_rule = !result.failure;
        return result;
}

/* --- the choice --- */

bool reservation_word_admits(const struct rule_word *word, const char *user)
{
        return word->user_size == 0 || strcmp(phrase("%.*s", (int)word->user_size, word->user), user) == 0;
}

/* Returns the part of these rights that the user has. "@web1 alice" gives "dlock-hold@web1". */
static const char *narrow_to_user(const char *who, const char *user)
{
        struct rule_word word;
        char *narrowed = "";

        while (rule_take_word(&who, &word)) {
                if (!reservation_word_admits(&word, user))
                        continue;
                phrase_join(&narrowed, " ", user);
                if (word.hosts_size > 0)
                        phrase_add(&narrowed, "@%.*s", (int)word.hosts_size, word.hosts);
        }
        return narrowed;
}

static bool ask_for_guest(struct dlock *dlock)
{
        _cleanup_members_ struct members *members = members_ask(dlock);

        for (size_t i = 0; members && i < members->count; i++)
                if (members->all[i].link.guest)
                        return true;
        return false;
}

const char *reservation_choose(const char *lock, const char *user, const struct reported_rule *covering, bool has_guest)
{
        const bool is_root = strcmp(user, "root") == 0;

        /* A plain user name does not apply on guests. A guest that joins later must reboot too, without a person. */
        if (covering->name[0] == '\0')
                return is_root || has_guest ? phrase("%s@*", user) : user;
        if (strcmp(covering->name, lock) == 0)
                return "";

        const char *narrowed = narrow_to_user(covering->who, user);

        /* Each rule admits root without naming it. */
        if (is_root && narrowed[0] == '\0')
                return user;
        return strcmp(narrowed, covering->who) == 0 ? "" : narrowed;
}

struct reservation reservation_make(struct dlock *dlock, uint32_t timeout_ms, const char *lock, const char *user)
{
        struct reported_rule covering;
        const struct reservation reading = reservation_read_rule(dlock, timeout_ms, lock, &covering);

        if (reading.failure)
                return reading;

        const bool has_guest = covering.name[0] == '\0' && ask_for_guest(dlock);
        const char *who = reservation_choose(lock, user, &covering, has_guest);

        return who[0] == '\0' ? reading : reservation_set_rule(dlock, timeout_ms, lock, who);
}
