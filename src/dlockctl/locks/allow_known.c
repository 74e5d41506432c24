/* allow_known.c - warns of a rule that covers no known lock, and finds the name that was probably meant.
 *
 * A name is known if it is held, is a job or a service, or was acquired in the newest entries of the log. */
#include <ctype.h>
#include <string.h>

#include "allow.h"
#include "base/cleanup.h"
#include "base/text.h"
#include "dlockctl/suggest.h"
#include "report/jobs.h"
#include "report/rules.h"
#include "report/services.h"

/* So many pages of held locks, and of the log, are read. A node keeps as many entries by default. */
#define PAGES_MAX 100
#define NAME_BYTES (LIMIT_LOCK_NAME_BYTES + 1)

/* How far a name is from the rule. The values between these are numbers of wrong letters. */
enum { MISS_PUNCTUATION = 0, MISS_PART = 3, MISS_MORE, MISS_FAR };

struct search {
        const char *rule;
        char plain[NAME_BYTES]; /* of the rule */
        bool is_covered;
        int miss;
        char meant[NAME_BYTES]; /* the nearest name for the rule */
        char known[NAME_BYTES]; /* a lock that it would cover */
};

/* "/Redis-Server.service" becomes "redis/server". */
static const char *make_plain(const char *name, char plain[NAME_BYTES])
{
        size_t size = 0, end = strlen(name), suffix = strlen(".service");

        if (end > suffix && strcmp(name + end - suffix, ".service") == 0)
                end -= suffix;
        for (size_t i = 0; i < end && size < NAME_BYTES - 1; i++)
                if (!strchr("/\\-_.: ", name[i]))
                        plain[size++] = (char)tolower((unsigned char)name[i]);
                else if (size > 0 && plain[size - 1] != '/')
                        plain[size++] = '/';
        plain[size - (size > 0 && plain[size - 1] == '/')] = 0;
        return plain;
}

static int measure_miss(const struct search *search, const char *name)
{
        struct suggest_guess guess = { .typed = search->plain };
        char plain[NAME_BYTES];

        suggest_compare(&guess, make_plain(name, plain));
        /* A very short name is one typo away from too many others. */
        if (guess.word && (guess.typos == 0 || strlen(search->plain) > 2))
                return guess.typos;
        if (strlen(search->plain) <= 2 || strlen(plain) <= 2)
                return MISS_FAR;
        if (strstr(plain, search->plain))
                return MISS_PART;
        return strstr(search->plain, plain) ? MISS_MORE : MISS_FAR;
}

/* Compares the rule with the name, and with each of its beginnings that ends with "/". */
static void compare_name(struct search *search, const char *lock)
{
        char name[NAME_BYTES];

        if (!*lock || rule_is_reserved(lock))
                return;
        search->is_covered |= rule_covers(search->rule, lock);
        for (size_t size = 1; size < NAME_BYTES && lock[size - 1]; size++) {
                int miss;

                if (lock[size] && lock[size - 1] != '/')
                        continue;
                (void)snprintf(name, sizeof(name), "%.*s", (int)size, lock);
                miss = measure_miss(search, name);
                if (miss >= search->miss)
                        continue;
                search->miss = miss;
                memcpy(search->meant, name, sizeof(name));
                (void)snprintf(search->known, sizeof(search->known), "%s", lock);
        }
}

/* --- the known names. Each returns false if the node gave no answer --- */

static bool ask_node(struct dlock *dlock, const struct dlock_request *request, struct dlock_answer *ret_answer)
{
        return dlock_ask(dlock, request, ret_answer) == 0 && ret_answer->outcome <= DLOCK_NO;
}

static bool look_at_held(struct search *search, struct dlock *dlock, const char *prefix, unsigned pages)
{
        char after[NAME_BYTES] = "";
        struct dlock_request request = { .operation = DLOCK_OP_LIST, .lock = prefix, .after = after };
        struct dlock_answer answer = { .more = true };

        while (pages-- > 0 && answer.more && !search->is_covered) {
                if (!ask_node(dlock, &request, &answer))
                        return false;
                for (size_t i = 0; i < answer.count; i++) {
                        compare_name(search, answer.rows[i].lock);
                        (void)snprintf(after, sizeof(after), "%s", answer.rows[i].lock);
                        request.after_token = answer.rows[i].token;
                }
        }
        return true;
}

static void look_at_job(const struct job *job, void *search)
{
        if (!job->is_hidden)
                compare_name(search, job->name);
}

static bool look_at_jobs(struct search *search, struct dlock *dlock)
{
        struct dlock_answer answer;

        return jobs_ask(dlock, NULL, false, look_at_job, search, &answer) == 0 && answer.outcome == DLOCK_YES;
}

/* A service of this host is known even if it runs nowhere. */
static bool look_at_services(struct search *search, struct dlock *dlock)
{
        _cleanup_services_ struct services *services = services_new(SERVICES_UNITS, 1);
        struct dlock_answer answer;

        if (services_ask(services, dlock, &answer) < 0 || answer.outcome != DLOCK_YES)
                return false;
        for (size_t i = 0; i < services->count; i++)
                compare_name(search, services->all[i].lock);
        return true;
}

/* The detail of a request for several locks is "with b, c". */
static void look_at_event(struct search *search, const struct dlock_event *event)
{
        char name[NAME_BYTES];

        if (strcmp(event->kind, "preempt") != 0 && strcmp(event->kind, "wait") != 0)
                return;
        compare_name(search, event->lock);
        if (strncmp(event->detail, "with ", strlen("with ")) != 0)
                return;
        for (const char *rest = event->detail + strlen("with"); *rest; rest += *rest == ',') {
                size_t size = strcspn(++rest, ",");

                (void)snprintf(name, sizeof(name), "%.*s", (int)size, rest);
                compare_name(search, name);
                rest += size;
        }
}

static bool look_at_log(struct search *search, struct dlock *dlock)
{
        struct dlock_request request = { .operation = DLOCK_OP_HISTORY, .limit = 1 };
        struct dlock_answer answer;
        uint64_t last;

        if (!ask_node(dlock, &request, &answer))
                return false;
        last = answer.index;
        request.limit = 0;
        request.after_index = last - MIN(last, (uint64_t)PAGES_MAX * DLOCK_PAGE_MAX);
        do {
                if (!ask_node(dlock, &request, &answer))
                        return false;
                for (size_t i = 0; i < answer.count; i++)
                        look_at_event(search, &answer.events[i]);
                request.after_index = answer.next_after;
        } while (answer.more && request.after_index < last && !search->is_covered);
        return true;
}

/* --- the warning --- */

static bool is_among(const char *word, const char *spaced_words)
{
        char spaced[NAME_BYTES + 2] = "";

        return strcasestr(spaced_words, text_add(spaced, sizeof(spaced), " %s ", word));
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
static void add_command(char *text, size_t size, const char *name, const char *who)
{
        char word[LIMIT_RULE_BYTES + 1];

        suggest_add_word(text_add(text, size, "dlockctl allow%s", *name == '-' ? " --" : ""), size, name);
        while (*who) {
                size_t length = strcspn(who, " ");

                (void)snprintf(word, sizeof(word), "%.*s", (int)length, who);
                suggest_add_word(text, size, word);
                who += length + (who[length] == ' ');
        }
}

bool allow_warn_of_name(const struct tool *tool, const char *name, const char *who)
{
        struct search search = { .rule = name, .miss = MISS_FAR };
        const char *verb = strpbrk(who, " @") ? NULL : allow_verb_hint(name);
        char meant[1024] = "", undo[1024] = "";
        bool is_root = strcmp(name, "/") == 0;

        (void)make_plain(name, search.plain);
        /* The manuals of dlock-redis and dlock-reboot set their rules before the first lock. */
        if (strcmp(name, RULE_ALL) == 0 || strcmp(name, RULE_REDIS) == 0 || strcmp(name, "reboot") == 0)
                return false;
        if (!is_root &&
            (!look_at_held(&search, tool->dlock, name, 1) || !look_at_jobs(&search, tool->dlock) ||
             !look_at_services(&search, tool->dlock) || !look_at_held(&search, tool->dlock, NULL, PAGES_MAX) ||
             (!search.is_covered && !look_at_log(&search, tool->dlock)) || search.is_covered))
                return false;
        suggest_add_word(text_add(undo, sizeof(undo), "dlockctl allow --remove%s", *name == '-' ? " --" : ""),
                         sizeof(undo), name);
        if (is_root || is_among(name, " all any everything default . ./ .. // ")) {
                add_command(text_add(meant, sizeof(meant), "For all names, run: "), sizeof(meant), RULE_ALL, who);
        } else if (verb) {
                suggest_add_word(text_add(meant, sizeof(meant), "It is no verb here. You may have meant: %s", verb),
                                 sizeof(meant), who);
        } else if (search.miss < MISS_FAR) {
                text_add(meant, sizeof(meant), "For the lock %s, run: ", search.known);
                add_command(meant, sizeof(meant), search.meant, who);
        }
        (void)tool_fail(0, "warning: the rule %s covers %s. %s%s%s", name,
                        is_root ? "only names that begin with /" : "no known lock, job or service",
                        *meant ? meant : "\"dlockctl list\", \"jobs\" and \"service\" show the names in use",
                        *meant ? "; " : "", *meant ? undo : "");
        return verb != NULL;
}
