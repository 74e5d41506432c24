/* allow_users.c - warns of the users in a rule that this host does not have. Other hosts may have them. */
#include <grp.h>
#include <pwd.h>
#include <string.h>
#include <strings.h>

#include "allow.h"
#include "base/text.h"
#include "dlockctl/suggest.h"
#include "format/rule.h"

/* A directory service can list very many. */
#define USERS_COMPARED 10000

/* NULL: no user has a similar name. */
static const char *find_near_user(const char *user)
{
        struct suggest_guess guess = { .typed = user };
        const struct passwd *other;

        setpwent();
        for (unsigned i = 0; i < USERS_COMPARED && (other = getpwent()); i++)
                suggest_compare(&guess, phrase("%s", other->pw_name));
        endpwent();
        return guess.word;
}

static bool is_member(const struct tool *tool, const char *name)
{
        struct dlock_answer answer;

        if (dlock_members(tool->dlock, &answer) < 0)
                return false;
        for (size_t i = 0; i < answer.count; i++)
                if (strcmp(answer.members[i].name, name) == 0)
                        return true;
        return false;
}

static const char *find_hint(const struct tool *tool, const char *user)
{
        if (*user == '!' || *user == '~' || *user == '-')
                return ": a rule cannot exclude a user, so name those who may take the locks";
        if (strcasecmp(user, "all") == 0 || strcasecmp(user, "any") == 0 || strcasecmp(user, "everyone") == 0)
                return ": write '@*' for all users of all hosts";
        if (getgrnam(user))
                return ": that is a group, and rules have no groups, so name its users";
        if (is_member(tool, user))
                return phrase(": write @%s for all users of that host", user);
        const char *nearest = find_near_user(user);
        return nearest ? phrase(": did you mean %s?", nearest) : "";
}

void allow_warn_of_users(const struct tool *tool, const char *who)
{
        struct rule_word word;

        while (rule_take_word(&who, &word)) {
                PHRASE_SCOPE;
                const char *user = phrase("%.*s", (int)word.user_size, word.user);

                /* The manual names these, and only hosts with their packages have them. */
                if (*user && !TEXT_IS_ONE_OF(user, "dlock-hold", "dlock-web", "dlock-redis") && !getpwnam(user))
                        tool_warn("warning: no user is called %s on this host%s", user, find_hint(tool, user));
        }
}
