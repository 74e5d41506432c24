/* allow_known.c - warns of a rule that covers no known lock, and finds the name that was probably meant.
 *
 * A name is known if it is held, is a job or a service, or was acquired in the newest entries of the log. */
#include <ctype.h>
#include <string.h>

#include "allow.h"
#include "dlockctl/suggest.h"
#include "dlockctl/user_text.h"
#include "format/event_detail.h"
#include "report/jobs.h"
#include "report/services.h"

/* So many pages of held locks, and of the log, are read. A node keeps as many entries by default. */
#define PAGES_MAX 100

/* How much a name differs from the rule; the lowest wins. 0 is only case or punctuation, and 1 and 2 count typos. */
enum { DISTANCE_PUNCTUATION = 0, DISTANCE_RULE_IN_NAME = 3, DISTANCE_NAME_IN_RULE, DISTANCE_FAR };

struct search {
        const char *rule;
        const char *plain_rule;         /* after normalize_name */
        bool is_covered;                /* the rule covers a known name, so the search can end */
        int distance;                   /* of the nearest name so far */
        char known[DLOCK_NAME_MAX + 1]; /* the lock that is nearest to the rule */
        int meant_size;                 /* so many of its bytes are the name that was probably meant */
};

/* "/Redis-Server.service" becomes "redis/server". */
static const char *normalize_name(const char *name)
{
        char *plain = phrase("%s", name);
        size_t size = 0, end = strlen(name), suffix = strlen(".service");

        if (end > suffix && strcmp(name + end - suffix, ".service") == 0)
                end -= suffix;
        for (size_t i = 0; i < end; i++)
                if (!strchr("/\\-_.: ", name[i]))
                        plain[size++] = (char)tolower((unsigned char)name[i]);
                else if (size > 0 && plain[size - 1] != '/')
                        plain[size++] = '/';
        if (size > 0 && plain[size - 1] == '/')
                size--;
        plain[size] = 0;
        return plain;
}

static int measure_distance(const struct search *search, const char *name)
{
        struct suggest_guess guess = { .typed = search->plain_rule };
        const char *plain = normalize_name(name);

        suggest_compare(&guess, plain);
        /* A very short name is one typo away from too many others. */
        if (guess.word && (guess.typos == 0 || strlen(search->plain_rule) > 2))
                return guess.typos;
        if (strlen(search->plain_rule) <= 2 || strlen(plain) <= 2)
                return DISTANCE_FAR;
        if (strstr(plain, search->plain_rule))
                return DISTANCE_RULE_IN_NAME;
        return strstr(search->plain_rule, plain) ? DISTANCE_NAME_IN_RULE : DISTANCE_FAR;
}

/* Compares the rule with the name, and with each of its beginnings that ends with "/". */
static void compare_name(struct search *search, const char *lock)
{
        PHRASE_SCOPE;

        if (!*lock || rule_is_reserved(lock))
                return;
        search->is_covered |= rule_covers(search->rule, lock);
        for (int size = 1; lock[size - 1]; size++) {
                if (lock[size] && lock[size - 1] != '/')
                        continue;
                const int distance = measure_distance(search, phrase("%.*s", size, lock));
                if (distance >= search->distance)
                        continue;
                search->distance = distance;
                search->meant_size = size;
                (void)snprintf(search->known, sizeof(search->known), "%s", lock);
        }
}

/* --- the known names. Each returns false if the node gave no answer --- */

static bool ask_node(struct dlock *dlock, const struct dlock_request *request, struct dlock_answer *ret_answer)
{
        return dlock_ask(dlock, request, ret_answer) == 0 && ret_answer->outcome <= DLOCK_NO;
}

static bool search_held(struct search *search, struct dlock *dlock, const char *prefix, unsigned pages)
{
        struct dlock_request request = { .operation = DLOCK_OP_LIST, .lock = prefix, .after = "" };
        struct dlock_answer answer = { .more = true };

        while (pages-- > 0 && answer.more && !search->is_covered) {
                if (!ask_node(dlock, &request, &answer))
                        return false;
                for (size_t i = 0; i < answer.count; i++)
                        compare_name(search, answer.rows[i].lock);
                if (answer.count > 0) {
                        request.after = phrase("%s", answer.rows[answer.count - 1].lock);
                        request.after_token = answer.rows[answer.count - 1].token;
                }
        }
        return true;
}

static void search_job(const struct job *job, void *search)
{
        if (!job->is_hidden)
                compare_name(search, job->name);
}

static bool search_jobs(struct search *search, struct dlock *dlock)
{
        struct dlock_answer answer;

        return jobs_ask(dlock, NULL, false, search_job, search, &answer) == 0 && answer.outcome == DLOCK_YES;
}

/* A service of this host is known even if it runs nowhere. */
static bool search_services(struct search *search, struct dlock *dlock)
{
        _cleanup_services_ struct services *services = services_new(SERVICES_UNITS, 1);
        struct dlock_answer answer;

        if (services_ask(services, dlock, &answer) < 0 || answer.outcome != DLOCK_YES)
                return false;
        for (size_t i = 0; i < services->count; i++)
                compare_name(search, services->all[i].lock);
        return true;
}

static void search_event(struct search *search, const struct dlock_event *event)
{
        char name[LIMIT_LOCK_NAME_BYTES + 1];

        if (!user_text_is_request(event))
                return;
        compare_name(search, event->lock);
        for (const char *rest = event->detail; event_detail_next_lock(&rest, name);)
                compare_name(search, name);
}

static bool search_log(struct search *search, struct dlock *dlock)
{
        struct dlock_request request = { .operation = DLOCK_OP_HISTORY, .limit = 1 };
        struct dlock_answer answer;

        if (!ask_node(dlock, &request, &answer))
                return false;
        const uint64_t last = answer.index;
        request.limit = 0;
        request.after_index = last - MIN(last, (uint64_t)PAGES_MAX * DLOCK_PAGE_MAX);
        do {
                if (!ask_node(dlock, &request, &answer))
                        return false;
                for (size_t i = 0; i < answer.count; i++)
                        search_event(search, &answer.events[i]);
                request.after_index = answer.next_after;
        } while (answer.more && request.after_index < last && !search->is_covered);
        return true;
}

/* Returns true only if all sources have answered, and the rule covers none of their names. */
static bool search_finds_no_lock(struct search *search, struct dlock *dlock)
{
        /* The locks that begin with the rule come first, because the list of all locks is cut after PAGES_MAX pages. */
        const bool has_answers = search_held(search, dlock, search->rule, 1) && search_jobs(search, dlock) &&
                                 search_services(search, dlock) && search_held(search, dlock, NULL, PAGES_MAX);

        return has_answers && !search->is_covered && search_log(search, dlock) && !search->is_covered;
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

/* The command with another name. */
static const char *format_allow_command(const char *name, const char *who)
{
        char *text = phrase("dlockctl allow %s", jobs_quote(name));

        for (char *rest = phrase("%s", who); rest;)
                phrase_add(&text, " %s", words_quote(strsep(&rest, " ")));
        return text;
}

/* Returns a sentence with the command that was probably meant, or NULL. */
static const char *guess_meant_command(const struct search *search, const char *who, const char *verb_hint)
{
        const char *name = phrase("%.*s", search->meant_size, search->known);

        if (strcmp(search->rule, "/") == 0 || is_among(search->rule, " all any everything default . ./ .. // "))
                return phrase("For all names, run: %s", format_allow_command(RULE_ALL, who));
        if (verb_hint)
                return phrase("It is no verb here. You may have meant: %s %s", verb_hint, words_quote(who));
        if (search->distance < DISTANCE_FAR)
                return phrase("For the lock %s, run: %s", search->known, format_allow_command(name, who));
        return NULL;
}

enum allow_warning allow_warn_of_name(const struct tool *tool, const char *name, const char *who)
{
        struct search search = { .rule = name, .plain_rule = normalize_name(name), .distance = DISTANCE_FAR };
        /* In "dlockctl allow remove backup", the name is meant as a verb. Then only one plain word follows it. */
        const char *verb_hint = strpbrk(who, " @") ? NULL : allow_verb_hint(name), *meant;
        bool is_slash = strcmp(name, "/") == 0; /* people take it for "all names", so it always gets a warning */

        /* The manuals of dlock-redis and dlock-reboot set their rules before the first lock. */
        if (strcmp(name, RULE_ALL) == 0 || strcmp(name, RULE_REDIS) == 0 || strcmp(name, "reboot") == 0)
                return ALLOW_NO_WARNING;
        if (!is_slash && !search_finds_no_lock(&search, tool->dlock))
                return ALLOW_NO_WARNING;
        meant = guess_meant_command(&search, who, verb_hint);
        tool_warn("warning: the rule %s covers %s. %s", name,
                  is_slash ? "only names that begin with /" : "no known lock, job or service",
                  meant ? phrase("%s; dlockctl allow --remove %s", meant, jobs_quote(name))
                        : "\"dlockctl list\", \"jobs\" and \"service\" show the names in use");
        return verb_hint ? ALLOW_NAME_IS_VERB : ALLOW_UNKNOWN_NAME;
}
