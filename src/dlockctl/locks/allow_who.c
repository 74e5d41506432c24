/* allow_who.c - reads the users and hosts of a rule from the command line, and explains them to people. */
#include "allow_who.h"

#include <stdlib.h>
#include <string.h>

#include "allow.h"
#include "dlockctl/suggest.h"
#include "format/rule.h"

/* Further hosts are counted, but not named. */
#define HOSTS_SHOWN 4

/* rule_take_word() splits off the next word, USER@HOSTS. These two copy its parts. A missing part is "". */
static const char *copy_user(const struct rule_word *word)
{
        return phrase("%.*s", (int)word->user_size, word->user);
}

static const char *copy_hosts(const struct rule_word *word)
{
        return word->hosts_size > 0 ? phrase("%.*s", (int)word->hosts_size, word->hosts) : "";
}

/* --- reading --- */

static void require_short_enough(const char *who)
{
        if (strlen(who) > LIMIT_RULE_BYTES)
                tool_die(EXIT_USAGE, "too many users and hosts: expected up to %d bytes", LIMIT_RULE_BYTES);
}

/* Returns NULL if the word is fine. Some words are valid names of users, but whoever types them means something
 * else. */
static const char *find_problem_in_word(const char *word)
{
        size_t digits = strspn(word, "0123456789");

        if (strcmp(word, "everybody") == 0 || strcmp(word, "*") == 0)
                return "expected '@*' for all users of all hosts";
        if (*word == '%')
                return "expected the names of users, because rules have no groups";
        if (rule_who_is_valid(word))
                return NULL;
        if (digits > 0 && (word[digits] == 0 || word[digits] == '@'))
                return "expected the name of the user, because numbers differ between hosts";
        return "expected USER, USER@HOSTS or @HOSTS, where only HOSTS may contain *";
}

const char *allow_who_parse(char **operands, const char *hint)
{
        char *who = "";

        for (size_t i = 0; operands[i]; i++) {
                char *rest = operands[i];
                const char *word;

                /* Commas are accepted too, because the list of rules prints them. */
                while ((word = strtok_r(rest, ", ", &rest))) {
                        const char *problem = find_problem_in_word(word);

                        phrase_join(&who, " ", word);
                        require_short_enough(who);
                        if (problem)
                                tool_die(EXIT_USAGE, "invalid user or hosts %s: %s%s", word, problem, hint);
                }
        }

        return who;
}

/* Returns "ann@node1 ann@node2" for "ann@HOST", if that host has these two nodes. Any other word stays as it is. */
static const char *resolve_word(const struct members *members, const struct rule_word *word)
{
        const char *user = copy_user(word);
        const char *host = copy_hosts(word);
        const char *full_host_name = suggest_host_name(members, host); /* "web1.example.org" for "web1" */
        char *new_words = "";
        char *node_names = "";

        if (host[0] == '\0')
                return user;
        if (members_find(members, host))
                return phrase("%s@%s", user, host);

        for (size_t i = 0; i < members->count; i++) {
                const struct member *member = &members->all[i];

                /* A guest is left out, because it could claim any host name. */
                if (member->link.guest || strcmp(member->link.host_name, full_host_name) != 0)
                        continue;
                phrase_join(&node_names, " and ", member->name);
                phrase_join(&new_words, " ", phrase("%s@%s", user, member->name));
        }
        if (node_names[0] == '\0')
                return phrase("%s@%s", user, host);

        tool_warn("%s is %s", host, node_names);
        return new_words;
}

const char *allow_who_resolve_hosts(const struct tool *tool, const char *who)
{
        struct rule_word word;
        char *resolved = "";

        if (!strchr(who, '@'))
                return who;

        _cleanup_members_ struct members *members = members_ask(tool->dlock);
        if (!members)
                return who;

        while (rule_take_word(&who, &word))
                phrase_join(&resolved, " ", resolve_word(members, &word));
        require_short_enough(resolved);

        return resolved;
}

/* --- explaining --- */

/* The names point into an answer of dlock_members(), and are sorted. */
struct node_names {
        const char *all[LIMIT_MEMBERS];
        size_t count;
};

static int compare_names(const void *a, const void *b)
{
        return strverscmp(*(const char *const *)a, *(const char *const *)b);
}

static struct node_names find_matching_nodes(const struct rule_word *word, const struct dlock_answer *members)
{
        struct node_names nodes = { .count = 0 };

        for (size_t i = 0; i < members->count && nodes.count < LIMIT_MEMBERS; i++) {
                const char *name = members->members[i].name;

                /* A witness only votes, and has no users. */
                if (!members->members[i].witness && rule_word_has_host(word, name, /* is_guest= */ false))
                        nodes.all[nodes.count++] = name;
        }
        qsort(nodes.all, nodes.count, sizeof(nodes.all[0]), compare_names);

        return nodes;
}

/* The separator before an item of a list such as "a, b and c". */
static const char *separator(size_t at, size_t count)
{
        if (at == 0)
                return "";
        return at + 1 == count ? " and " : ", ";
}

/* Returns "web1 and web2". */
static const char *describe_hosts(const struct rule_word *word, const struct dlock_answer *members)
{
        const struct node_names nodes = find_matching_nodes(word, members);
        const char *pattern = copy_hosts(word);
        char *text = "";

        if (strcmp(pattern, "*") == 0)
                return "all hosts";
        if (nodes.count == 0)
                return pattern;

        for (size_t i = 0; i < nodes.count && i < HOSTS_SHOWN; i++)
                phrase_add(&text, "%s%s", separator(i, nodes.count), nodes.all[i]);
        if (nodes.count > HOSTS_SHOWN)
                phrase_add(&text, " and %zu more", nodes.count - HOSTS_SHOWN);

        return text;
}

static const char *describe_word(const struct rule_word *word, const struct dlock_answer *members)
{
        if (word->hosts_size == 0)
                return copy_user(word);
        if (word->user_size == 0)
                return phrase("all users of %s", describe_hosts(word, members));
        return phrase("%s on %s", copy_user(word), describe_hosts(word, members));
}

static size_t count_words(const char *who)
{
        struct rule_word word;
        size_t count = 0;

        while (rule_take_word(&who, &word))
                count++;

        return count;
}

const char *allow_who_describe(const struct tool *tool, const char *who)
{
        const size_t count = count_words(who);
        struct dlock_answer members;
        struct rule_word word;
        char *text = "";

        if (dlock_members(tool->dlock, &members) < 0 || members.outcome != DLOCK_YES)
                members.count = 0;

        for (size_t i = 0; rule_take_word(&who, &word); i++)
                phrase_add(&text, "%s%s", separator(i, count), describe_word(&word, &members));

        return text;
}

void allow_who_warn(const struct tool *tool, const char *who)
{
        struct dlock_answer members;
        struct rule_word word;
        char *unknown = "";
        bool has_plain_name = false;
        bool has_pattern = false;

        allow_warn_of_users(tool, who);
        if (dlock_members(tool->dlock, &members) < 0 || members.outcome != DLOCK_YES)
                return;

        while (rule_take_word(&who, &word)) {
                const char *hosts = copy_hosts(&word);

                if (hosts[0] == '\0' || find_matching_nodes(&word, &members).count > 0)
                        continue;

                phrase_join(&unknown, ", ", hosts);
                if (strchr(hosts, '*'))
                        has_pattern = true;
                else
                        has_plain_name = true;
        }

        if (has_plain_name)
                tool_warn(
                        "no member is called %s yet: \"dlockctl members\" lists the names of nodes, and "
                        "\"dlockctl invite NAME\" gives a new host such a name",
                        unknown);
        if (has_pattern)
                tool_warn(
                        "no member is called %s yet: a pattern matches only the names of nodes, not those of hosts, "
                        "so write @HOST for each host",
                        unknown);
}
