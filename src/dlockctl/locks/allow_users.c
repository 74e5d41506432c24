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
#define USER_BYTES (LIMIT_CLIENT_ID_BYTES + 1)

static void add_near_user(char *text, size_t size, const char *user)
{
        struct suggest_guess guess = { .typed = user };
        char nearest[USER_BYTES] = "";
        const struct passwd *other;

        setpwent();
        for (unsigned i = 0; i < USERS_COMPARED && (other = getpwent()); i++) {
                suggest_compare(&guess, other->pw_name);
                if (guess.word && guess.word != nearest) {
                        (void)snprintf(nearest, sizeof(nearest), "%s", guess.word);
                        guess.word = nearest;
                }
        }
        endpwent();
        if (*nearest)
                text_add(text, size, ": did you mean %s?", nearest);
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

static void warn_of_user(const struct tool *tool, const char *user)
{
        char hint[256] = "";

        if (*user == '!' || *user == '~' || *user == '-')
                text_add(hint, sizeof(hint), ": a rule cannot exclude a user, so name those who may take the locks");
        else if (strcasecmp(user, "all") == 0 || strcasecmp(user, "any") == 0 || strcasecmp(user, "everyone") == 0)
                text_add(hint, sizeof(hint), ": write '@*' for all users of all hosts");
        else if (getgrnam(user))
                text_add(hint, sizeof(hint), ": that is a group, and rules have no groups, so name its users");
        else if (is_member(tool, user))
                text_add(hint, sizeof(hint), ": write @%s for all users of that host", user);
        else
                add_near_user(hint, sizeof(hint), user);
        (void)tool_fail(0, "warning: no user is called %s on this host%s", user, hint);
}

void allow_warn_of_users(const struct tool *tool, const char *who)
{
        struct rule_word word;
        char user[USER_BYTES];

        while (rule_take_word(&who, &word)) {
                (void)snprintf(user, sizeof(user), "%.*s", (int)word.user_size, word.user);
                /* The manual names these, and only hosts with their packages have them. */
                if (*user && strcmp(user, "dlock-hold") != 0 && strcmp(user, "dlock-web") != 0 &&
                    strcmp(user, "dlock-redis") != 0 && !getpwnam(user))
                        warn_of_user(tool, user);
        }
}
