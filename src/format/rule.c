/* rule.c - matches access rules against locks and hosts. "who" is a rule's list of USER, USER@HOSTS and @HOSTS. */
#include "format/rule.h"

#include <stdio.h>
#include <string.h>

size_t rule_prefix_size(const char *rule)
{
        return strcmp(rule, RULE_ALL) == 0 ? 0 : strlen(rule);
}

bool rule_covers(const char *rule, const char *lock)
{
        size_t size = strlen(rule);

        if (strcmp(rule, RULE_ALL) == 0)
                return true;
        return size > 0 && rule[size - 1] == '/' ? strncmp(rule, lock, size) == 0 : strcmp(rule, lock) == 0;
}

bool rule_is_redis_key(const char *name)
{
        return rule_covers(RULE_REDIS, name);
}

bool rule_is_reserved(const char *name)
{
        return strncmp(name, RULE_RESERVED, strlen(RULE_RESERVED)) == 0;
}

/* A user's name may itself contain "@", as in a Windows domain. So the hosts begin after the last "@". */
bool rule_take_word(const char **who, struct rule_word *ret_word)
{
        const char *text = *who;
        size_t size = strcspn(text, " ");
        const char *at = memrchr(text, '@', size);

        *ret_word = (struct rule_word){ .user = text, .user_size = at ? (size_t)(at - text) : size };
        if (at) {
                ret_word->hosts = at + 1;
                ret_word->hosts_size = size - ret_word->user_size - 1;
        }
        *who += text[size] == ' ' ? size + 1 : size;
        return size > 0;
}

/* Matches the text against a pattern in which "*" stands for any text. After a mismatch, it goes back to the last "*",
 * and lets that cover one more letter. It never goes back to an earlier "*", so no pattern takes long. */
static bool glob_matches(const char *pattern, const char *end, const char *text)
{
        const char *after_star = NULL, *star_match_end = NULL;

        while (*text) {
                if (pattern < end && *pattern == '*') {
                        after_star = ++pattern;
                        star_match_end = text;
                } else if (pattern < end && *pattern == *text) {
                        pattern++;
                        text++;
                } else if (after_star) {
                        pattern = after_star;
                        text = ++star_match_end;
                } else {
                        return false;
                }
        }
        while (pattern < end && *pattern == '*')
                pattern++;
        return pattern == end;
}

bool rule_word_has_host(const struct rule_word *word, const char *host, bool is_guest)
{
        if (word->hosts_size == 0)
                return !is_guest;
        return *host && glob_matches(word->hosts, word->hosts + word->hosts_size, host);
}

bool rule_who_singles_out(const char *who, const char *host)
{
        char sibling[LIMIT_NODE_NAME_BYTES + 2];
        struct rule_word word;
        size_t size = strlen(host);

        /* The sibling of "web12" is "web#", and stands for any other number. Only a "*" can match the "#". */
        while (size > 0 && host[size - 1] >= '0' && host[size - 1] <= '9')
                size--;
        (void)snprintf(sibling, sizeof(sibling), "%.*s#", (int)size, host);
        while (rule_take_word(&who, &word))
                if (rule_word_has_host(&word, host, /* is_guest= */ true) &&
                    !rule_word_has_host(&word, sibling, /* is_guest= */ true))
                        return true;
        return false;
}

/* A uid is refused, because it may belong to different users on different hosts. */
static bool user_is_valid(const char *user, size_t size)
{
        struct client_id printable;

        return client_id_set(&printable, user, size) && strcspn(printable.text, ",:*/") == size &&
               strspn(printable.text, "0123456789") < size;
}

static bool hosts_are_valid(const char *hosts, size_t size)
{
        for (size_t i = 0; i < size; i++)
                if (hosts[i] != '*' && !node_name_is_valid(hosts + i, 1))
                        return false;
        return size > 0 && size <= LIMIT_NODE_NAME_BYTES;
}

bool rule_who_is_valid(const char *who)
{
        size_t size = strnlen(who, LIMIT_RULE_BYTES + 1);
        struct rule_word word;

        if (size > LIMIT_RULE_BYTES || (size > 0 && who[size - 1] == ' '))
                return false;
        while (*who) {
                if (!rule_take_word(&who, &word))
                        return false;
                if (word.user_size > 0 && !user_is_valid(word.user, word.user_size))
                        return false;
                if (word.hosts && !hosts_are_valid(word.hosts, word.hosts_size))
                        return false;
        }
        return true;
}

const char *rule_who_for_people(const char *who, char *text, size_t size)
{
        size_t used = 0;

        text[0] = 0;
        while (*who) {
                size_t word = strcspn(who, " "), room_after = who[word] ? sizeof(", ...") : 1;
                const char *comma = used > 0 ? ", " : "";

                if (used + strlen(comma) + word + room_after > size) {
                        (void)snprintf(text + used, size - used, "%s...", comma);
                        break;
                }
                used += (size_t)snprintf(text + used, size - used, "%s%.*s", comma, (int)word, who);
                who += who[word] == ' ' ? word + 1 : word;
        }
        return text;
}
