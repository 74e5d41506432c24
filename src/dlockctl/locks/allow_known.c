/* allow_known.c - warns of a new rule that covers no known lock, and finds the name that was probably meant.
 *
 * "dlockctl allow NAME WHO" lets only WHO acquire the lock NAME, or all locks below NAME if that ends with "/". With a
 * mistyped NAME, the rule is valid but protects nothing. So it is compared with the names in use (known_locks.h).
 *
 * phrase() formats a string that lives until the end of the enclosing PHRASE_SCOPE, or else of dlockctl. */
#include <ctype.h>
#include <string.h>

#include "allow.h"
#include "dlockctl/suggest.h"
#include "format/rule.h"
#include "known_locks.h"
#include "dlockctl/retype.h"

#define PUNCTUATION "/\\-_.: "
/* A name up to this length is one typo away from too many others, and is a part of too many. */
#define SHORT_NAME_BYTES 2

/* --- the nearest known name --- */

/* How much a name differs from the rule. The lowest wins. */
enum distance {
        DISTANCE_PUNCTUATION, /* or upper and lower case */
        DISTANCE_ONE_TYPO,
        DISTANCE_TWO_TYPOS,
        DISTANCE_RULE_IN_NAME,
        DISTANCE_NAME_IN_RULE,
        DISTANCE_FAR,
};

struct nearest {
        const char *rule;
        const char *normal_rule; /* after normalize_name() */

        enum distance distance;        /* the next two are set if this is below DISTANCE_FAR */
        char lock[DLOCK_NAME_MAX + 1]; /* such as "backup/db" */
        int meant_size;                /* so many of its bytes were probably meant, such as "backup/" */
};

static size_t length_without_suffix(const char *name, const char *suffix)
{
        const size_t length = strlen(name);

        if (length > strlen(suffix) && strcmp(name + length - strlen(suffix), suffix) == 0)
                return length - strlen(suffix);

        return length;
}

/* "/Redis-Server.service" becomes "redis/server". */
static const char *normalize_name(const char *name)
{
        const size_t length = length_without_suffix(name, ".service");
        char *normal = phrase("%s", name); /* the result is never longer */
        size_t size = 0;

        for (size_t i = 0; i < length; i++) {
                if (strchr(PUNCTUATION, name[i]))
                        continue;
                if (size > 0 && strchr(PUNCTUATION, name[i - 1]))
                        normal[size++] = '/';
                normal[size++] = (char)tolower((unsigned char)name[i]);
        }
        normal[size] = '\0';

        return normal;
}

/* Both names are normalized. */
static enum distance measure_distance(const char *rule, const char *name)
{
        struct suggest_guess guess = { .typed = rule };

        if (strcmp(rule, name) == 0)
                return DISTANCE_PUNCTUATION;
        if (strlen(rule) <= SHORT_NAME_BYTES)
                return DISTANCE_FAR;

        suggest_compare(&guess, name);
        if (guess.word)
                return guess.typos == 1 ? DISTANCE_ONE_TYPO : DISTANCE_TWO_TYPOS;

        if (strlen(name) <= SHORT_NAME_BYTES)
                return DISTANCE_FAR;
        if (strstr(name, rule))
                return DISTANCE_RULE_IN_NAME;
        if (strstr(rule, name))
                return DISTANCE_NAME_IN_RULE;
        return DISTANCE_FAR;
}

static void compare_prefix(struct nearest *nearest, const char *lock, int size)
{
        PHRASE_SCOPE;
        const char *prefix = phrase("%.*s", size, lock);
        const enum distance distance = measure_distance(nearest->normal_rule, normalize_name(prefix));

        if (distance < nearest->distance) {
                nearest->distance = distance;
                nearest->meant_size = size;
                (void)snprintf(nearest->lock, sizeof(nearest->lock), "%s", lock);
        }
}

/* Updates the struct nearest in data. Returns true if the rule covers this lock. */
static bool compare_lock(const char *lock, void *data)
{
        struct nearest *nearest = data;
        const int length = (int)strlen(lock);

        /* dlock's own locks do not count. */
        if (length == 0 || rule_is_reserved(lock))
                return false;

        /* For the lock "a/b/c", the user may have meant "a/", "a/b/" or "a/b/c". */
        for (int size = 1; size <= length; size++)
                if (size == length || lock[size - 1] == '/')
                        compare_prefix(nearest, lock, size);

        return rule_covers(nearest->rule, lock);
}

/* --- the warning --- */

static bool is_among(const char *word, const char *spaced_words)
{
        return strcasestr(spaced_words, phrase(" %s ", word));
}

const char *allow_verb_hint(const char *word)
{
        if (is_among(word, " remove rm delete del unset revoke "))
                return "dlockctl allow --remove";
        if (is_among(word, " test check "))
                return "dlockctl allow --test";
        return is_among(word, " list ls show add set ") ? "dlockctl allow" : NULL;
}

/* The command with another name. The user's --yes was for the mistaken rule, which refuses nobody. */
static const char *format_allow_command(const char *name, const char *who)
{
        char *text = phrase("dlockctl allow%s %s", retype_options_except("yes"), jobs_quote(name));

        for (char *rest = phrase("%s", who); rest;)
                phrase_add(&text, " %s", words_quote(strsep(&rest, " ")));
        return text;
}

/* Ends a piece of advice with the command that removes the mistaken rule. */
static const char *add_removal(const char *advice, const char *rule)
{
        return phrase("%s; dlockctl allow%s --remove %s", advice, retype_options_except("yes"), jobs_quote(rule));
}

static const char *advise_rule_for_all(const char *rule, const char *who)
{
        return add_removal(phrase("For all names, run: %s", format_allow_command(RULE_ALL, who)), rule);
}

static const char *choose_advice(const struct nearest *nearest, const char *who, const char *verb_hint)
{
        const char *rule = nearest->rule;

        if (is_among(rule, " all any everything default . ./ .. // "))
                return advise_rule_for_all(rule, who);
        if (verb_hint)
                return add_removal(phrase("It is no verb here. You may have meant: %s%s %s", verb_hint,
                                          retype_options_except("yes"), words_quote(who)),
                                   rule);
        if (nearest->distance == DISTANCE_FAR)
                return "\"dlockctl list\", \"jobs\" and \"service\" show the names in use";

        const char *meant = phrase("%.*s", nearest->meant_size, nearest->lock);
        return add_removal(phrase("For the lock %s, run: %s", nearest->lock, format_allow_command(meant, who)), rule);
}

enum allow_warning allow_warn_of_name(const struct tool *tool, const char *name, const char *who)
{
        struct nearest nearest = { .rule = name, .normal_rule = normalize_name(name), .distance = DISTANCE_FAR };

        /* The manuals of dlock-redis and dlock-reboot set their rules before the first lock. */
        if (strcmp(name, RULE_ALL) == 0 || strcmp(name, RULE_REDIS) == 0 || strcmp(name, "reboot") == 0)
                return ALLOW_NO_WARNING;

        /* People take "/" for all names, so it always gets a warning. */
        if (strcmp(name, "/") == 0) {
                tool_warn("warning: the rule / covers only names that begin with /. %s",
                          advise_rule_for_all(name, who));
                return ALLOW_UNKNOWN_NAME;
        }

        if (known_locks_search(tool->dlock, name, compare_lock, &nearest) != KNOWN_LOCKS_NO_MATCH)
                return ALLOW_NO_WARNING;

        /* In "dlockctl allow remove backup", the name is meant as a verb. Then only one plain word follows it. */
        const char *verb_hint = strpbrk(who, " @") ? NULL : allow_verb_hint(name);

        tool_warn("warning: the rule %s covers no known lock, job or service. %s", name,
                  choose_advice(&nearest, who, verb_hint));
        return verb_hint ? ALLOW_NAME_IS_VERB : ALLOW_UNKNOWN_NAME;
}
