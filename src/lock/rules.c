/* rules.c - finds the rule for a lock, checks a user against it, and stores the rules. rules.h explains them.
 *
 * Each rule is in two arrays. sorted[] is ordered by name, for a binary search. slots[] gives each rule a fixed number,
 * which is the key of its row in the database. The rules for dlock's own locks are built in, and are not stored. */
#include "lock/rules.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/alloc.h"
#include "base/cleanup.h"
#include "base/parse.h"
#include "lock/record.h"

/* The version of the encoding. It is the first byte of a rule, in the log and in the database. */
#define RULE_FORMAT 1

/* An answer that refuses a request identifies the rule by the index of the log entry that set it. Built-in rules have
 * no entry. So they get indexes that begin at this number, which is higher than any real index. */
#define BUILT_IN_INDEX (UINT64_C(1) << 63)
#define BUILT_IN(number, lock, allowed)                                                                \
        {                                                                                              \
                .name = { sizeof(lock) - 1, lock }, .who = allowed, .index = BUILT_IN_INDEX + (number) \
        }

/* Rule 0 reserves the names below dlock/ for root and for the user who runs the node (G4). The word "root" in that
 * rule does not match the user root on a guest.
 *
 * Rules 1 and 2 say "root@*", which also matches root on a guest. Rule 1 covers dlock/alarm/, the locks of the
 * program that reports problems. In a cluster below LEVEL_ALARMS, guests run that program too. Rule 2 covers
 * dlock/drained, because an operator can drain a guest like any other host.
 *
 * lock_rules_find tries these rules from the last to the first. So a longer name must stand after its prefix. */
#define GUEST_ALARMS 1
static const struct lock_rule built_in[] = {
        BUILT_IN(0, RULE_RESERVED, "root"),
        BUILT_IN(GUEST_ALARMS, RULE_ALARM, "root@*"),
        BUILT_IN(2, RULE_DRAINED, "root@*"),
};

static bool is_built_in(uint64_t index)
{
        return index >= BUILT_IN_INDEX && index < BUILT_IN_INDEX + ARRAY_SIZE(built_in);
}

const struct lock_rules *lock_table_rules(const struct lock_table *table)
{
        return &table->rules;
}

void lock_rules_done(struct lock_rules *rules)
{
        while (rules->count > 0)
                free(rules->sorted[--rules->count]);
}

/* --- finding --- */

/* Returns the rule with this name, or NULL. *ret_place gets its position in sorted[], or the position at which a rule
 * with this name would be inserted. */
static struct lock_rule *search_rule(const struct lock_rules *rules, const char *name, size_t size, size_t *ret_place)
{
        size_t low = 0, high = rules->count;

        while (low < high) {
                size_t middle = (low + high) / 2;
                struct lock_rule *rule = rules->sorted[middle];
                int order = memcmp(name, rule->name.text, MIN(size, (size_t)rule->name.size));

                if (order == 0 && size == rule->name.size) {
                        *ret_place = middle;
                        return rule;
                }
                if (order < 0 || (order == 0 && size < rule->name.size))
                        high = middle;
                else
                        low = middle + 1;
        }
        *ret_place = low;
        return NULL;
}

const struct lock_rule *lock_rules_named(const struct lock_rules *rules, const struct lock_name *name)
{
        size_t place;

        return search_rule(rules, name->text, name->size, &place);
}

const struct lock_rule *lock_rules_find(const struct lock_rules *rules, const char *lock, const char *except)
{
        size_t whole = strlen(lock), place;

        /* Built-in rules come first. They cover only the reserved names, those below dlock/.
         * From LEVEL_ALARMS on, the rule GUEST_ALARMS is skipped. Rule 0 then covers dlock/alarm/, and keeps guests
         * out. */
        for (size_t i = ARRAY_SIZE(built_in); rule_is_reserved(lock) && i-- > 0;)
                if (rule_covers(built_in[i].name.text, lock) && !(i == GUEST_ALARMS && rules->guards_alarms)) /* G5 */
                        return &built_in[i];
        /* Try the whole name, and then each prefix that ends with "/", the longest first. */
        for (size_t size = whole; size > 0; size--) {
                const bool can_name_rule = size == whole || lock[size - 1] == '/';
                const struct lock_rule *rule = can_name_rule ? search_rule(rules, lock, size, &place) : NULL;

                if (rule && !(except && strcmp(rule->name.text, except) == 0))
                        return rule;
        }
        /* The rule "*" covers each lock that no other rule covers (G7). An empty name is not a lock, so it has no
         * rule. */
        if (whole == 0 || (except && strcmp(except, RULE_ALL) == 0))
                return NULL;
        return search_rule(rules, RULE_ALL, strlen(RULE_ALL), &place);
}

bool lock_rules_single_out(const struct lock_rules *rules, const char *host)
{
        for (size_t i = 0; i < rules->count; i++)
                if (rule_who_singles_out(rules->sorted[i]->who, host))
                        return true;
        return false;
}

/* --- deciding --- */

/* If a lock has a rule, a client that connects over TCP is refused, whatever the rule says. That holds even for a
 * client on this host, because such a client could be a proxy that asks on behalf of anybody. The exception is root of
 * a trusted host, whom lock_rule_judge allows before it calls this function. */
static bool is_over_tcp(const struct principal *principal, const struct lock_asker *asker)
{
        return asker->over_tcp || !principal_is_local(principal->text);
}

/* Returns the user name that is compared with the rule's list of users, or "" if the name has not been looked up yet.
 * For built-in rules, the user who runs the node counts as root. */
static const char *user_of(const struct lock_rule *rule, const struct principal *principal,
                           const struct lock_asker *asker)
{
        bool is_root = principal_is_root(principal->text) || (is_built_in(rule->index) && asker->runs_node);

        return is_root ? "root" : asker->user.text;
}

enum lock_outcome lock_rule_judge(const struct lock_rule *rule, const struct principal *principal,
                                  const struct lock_asker *asker)
{
        bool is_guest = principal_is_guest(principal->text);
        struct rule_word word;

        if (!rule || (principal_is_root(principal->text) && !is_guest)) /* G2: root is refused only on a guest */
                return LOCK_YES;
        if (is_over_tcp(principal, asker))
                return LOCK_FORBIDDEN;
        const char *user = user_of(rule, principal, asker);
        for (const char *who = rule->who; rule_take_word(&who, &word);) {
                /* A word without a user, such as "@web*", allows all users of its hosts. */
                bool has_user = word.user_size == 0 ||
                                (strncmp(user, word.user, word.user_size) == 0 && user[word.user_size] == 0);

                if (has_user && rule_word_has_host(&word, asker->host, is_guest))
                        return LOCK_YES;
        }
        /* If the user's name is not known yet, the rule may still allow the user once the name is looked up. */
        return *user ? LOCK_FORBIDDEN : LOCK_NAMELESS;
}

/* Makes the answer for a request that the rule does not allow. .token identifies the rule. The field .owner has the
 * type of a client id, but carries the name of the refused user here. It stays empty for a client over TCP. */
static struct lock_answer refusal_of(const struct lock_rule *rule, const struct lock_request *request,
                                     enum lock_outcome outcome)
{
        struct lock_answer answer = { .outcome = outcome, .token = rule->index };
        const char *user = principal_is_root(request->principal.text) ? "root" : request->asker.user.text;

        if (!is_over_tcp(&request->principal, &request->asker))
                (void)client_id_set(&answer.owner, user, strlen(user));
        return answer;
}

struct lock_answer lock_rules_judge(const struct lock_rules *rules, const struct lock_request *request)
{
        struct names_view further = request->further;
        struct lock_name name = request->name;

        do {
                const struct lock_rule *rule = lock_rules_find(rules, name.text, NULL);
                enum lock_outcome outcome = lock_rule_judge(rule, &request->principal, &request->asker);

                if (rules->in_flight.size > 0 && rule_covers(rules->in_flight.text, name.text))
                        return (struct lock_answer){ .outcome = LOCK_LATER };
                if (outcome != LOCK_YES)
                        return refusal_of(rule, request, outcome);
        } while (names_view_take(&further, &name));
        return (struct lock_answer){ .outcome = LOCK_YES };
}

/* Returns the rule with this index, or NULL if the table has none, as when that rule was replaced or removed. */
static const struct lock_rule *find_index(const struct lock_rules *rules, uint64_t index)
{
        for (size_t i = 0; i < rules->count; i++)
                if (rules->sorted[i]->index == index)
                        return rules->sorted[i];
        return is_built_in(index) ? &built_in[index - BUILT_IN_INDEX] : NULL;
}

/* The message keeps at least this many bytes for the list of allowed users. A long rule name is shortened to make
 * room. */
#define ALLOWED_BYTES 32

void lock_rules_explain(const struct lock_rules *rules, const struct lock_answer *answer, const char *host,
                        char reason[LIMIT_REASON_BYTES + 1])
{
        const struct lock_rule *rule = find_index(rules, answer->token);
        const size_t size = LIMIT_REASON_BYTES + 1;
        size_t used;

        if (answer->owner.size > 0)
                used = (size_t)snprintf(reason, size, "%.48s on %.64s may not take it. ", answer->owner.text, host);
        else
                used = (size_t)snprintf(reason, size, "a client over TCP may not take it. ");
        if (!rule) {
                (void)snprintf(reason + used, size - used, "The rule has changed since then");
                return;
        }
        size_t shown = MIN((size_t)rule->name.size, size - used - ALLOWED_BYTES - sizeof("Rule ... allows: "));
        /* Do not cut the name in the middle of a UTF-8 character. */
        while (!name_is_clean_utf8(rule->name.text, shown))
                shown--;
        used += (size_t)snprintf(reason + used, size - used, "Rule %.*s%s allows: ", (int)shown, rule->name.text,
                                 shown < rule->name.size ? "..." : "");
        (void)rule_who_for_people(rule->who, reason + used, size - used);
}

/* --- changing --- */

/* Encodes the rule if codec.out is set, and decodes it if codec.in is set. */
static void code_rule(struct codec codec, struct lock_rule *rule)
{
        uint8_t format = RULE_FORMAT;

        codec_u8(codec, &format);
        codec_lock_name(codec, false, &rule->name);
        codec_text16(codec, rule->who, sizeof(rule->who));
        codec_text8(codec, rule->by, sizeof(rule->by));
        codec_check(codec, format == RULE_FORMAT && !rule_is_reserved(rule->name.text) && rule_who_is_valid(rule->who));
        codec_check(codec, *rule->by && name_is_clean_utf8(rule->by, strlen(rule->by)));
}

void lock_rule_put(struct bytes *bytes, const struct lock_rule *rule)
{
        code_rule((struct codec){ .out = bytes }, (struct lock_rule *)rule);
}

bool lock_rule_get(const void *body, size_t size, struct lock_rule *ret_rule)
{
        struct bytes_reader reader = bytes_reader_of(body, size);

        *ret_rule = (struct lock_rule){ .index = 0 };
        code_rule((struct codec){ .in = &reader }, ret_rule);
        return bytes_reader_finished(&reader);
}

void lock_table_expect_rule(struct lock_table *table, const struct lock_name *name)
{
        table->rules.in_flight = name ? *name : (struct lock_name){ .size = 0 };
        table->rules.is_active = name || table->rules.count > 0;
}

/* Stores a copy of the rule at position "place" of sorted[], and at position rule->slot of slots[]. */
static void insert_rule(struct lock_rules *rules, size_t place, const struct lock_rule *rule)
{
        struct lock_rule **sorted = &rules->sorted[place];

        memmove(sorted + 1, sorted, (rules->count++ - place) * sizeof(struct lock_rule *));
        *sorted = rules->slots[rule->slot] = alloc_zeroed(1, sizeof(*rule));
        **sorted = *rule;
        rules->is_active = true;
}

/* Notes that the next base snapshot must write or delete the row of this slot. If a rule was set and removed again
 * since the last base snapshot, the slot never got a row, so it does not count as dirty. */
static void mark_dirty(struct lock_rules *rules, unsigned slot)
{
        rules->dirty_count -= rules->dirty[slot];
        rules->dirty[slot] = rules->slots[slot] || rules->persisted[slot];
        rules->dirty_count += rules->dirty[slot];
}

void lock_table_apply_rule(struct lock_table *table, const struct lock_moment *moment, const struct lock_rule *rule)
{
        struct lock_rules *rules = &table->rules;
        struct lock_rule fresh = *rule;
        size_t place;
        struct lock_rule *old = search_rule(rules, rule->name.text, rule->name.size, &place);

        if (old) {
                memmove(&rules->sorted[place], &rules->sorted[place + 1],
                        (--rules->count - place) * sizeof(struct lock_rule *));
                rules->slots[old->slot] = NULL;
                mark_dirty(rules, old->slot);
                free(old);
        }
        /* An entry with an empty "who" only removes the old rule. Otherwise the new rule gets the first free slot. */
        if (*rule->who && rules->count < LIMIT_RULES) {
                fresh.index = moment->index;
                fresh.wall_ms = moment->wall_ms;
                for (fresh.slot = 0; rules->slots[fresh.slot];)
                        fresh.slot++;
                insert_rule(rules, place, &fresh);
                mark_dirty(rules, fresh.slot);
        }
        lock_table_expect_rule(table, NULL);
}

/* --- storing and loading --- */

/* Encodes or decodes a rule as the database stores it, with the index and the time of its entry. */
static void code_record(struct codec codec, struct lock_rule *rule)
{
        code_rule(codec, rule);
        codec_u64(codec, &rule->index);
        codec_u64(codec, &rule->wall_ms);
}

bool lock_rules_take_image(struct lock_rules *rules, struct lock_image *image)
{
        unsigned slot = 0;

        if (rules->dirty_count == 0)
                return false;
        while (!rules->dirty[slot])
                slot++;
        rules->dirty[slot] = false;
        rules->dirty_count--;
        rules->persisted[slot] = rules->slots[slot] != NULL;
        lock_rules_make_image(rules, slot, image);
        return true;
}

void lock_rules_make_image(const struct lock_rules *rules, unsigned slot, struct lock_image *image)
{
        struct lock_rule *rule = rules->slots[slot];

        image->kind = LOCK_IMAGE_PROMISE;
        image->deleted = !rule;
        image->number = rule ? rule->index : 0;
        (void)snprintf(image->key, sizeof(image->key), LOCK_RULE_KEY "%u", slot);
        (void)snprintf(image->label, sizeof(image->label), "%s", rule ? rule->name.text : "");
        bytes_clear(&image->body);
        if (rule)
                code_record((struct codec){ .out = &image->body }, rule);
}

bool lock_rules_load(struct lock_rules *rules, const char *key, const char *label, uint64_t number, const void *body,
                     size_t size)
{
        struct bytes_reader reader = bytes_reader_of(body, size);
        struct lock_rule rule = { .slot = 0 };
        char own_key[32];
        uint64_t slot;
        size_t place;

        if (!parse_u64(key + strlen(LOCK_RULE_KEY), &slot) || slot >= LIMIT_RULES)
                return false;
        rule.slot = (unsigned)slot;
        (void)snprintf(own_key, sizeof(own_key), LOCK_RULE_KEY "%u", rule.slot);
        code_record((struct codec){ .in = &reader }, &rule);
        /* The row must be exactly the one that this rule would be stored as. */
        if (!bytes_reader_finished(&reader) || strcmp(key, own_key) != 0 || strcmp(label, rule.name.text) != 0 ||
            number != rule.index)
                return false;
        /* The rule must allow somebody, and its slot and its name must be free. */
        if (!*rule.who || rules->slots[rule.slot] || search_rule(rules, rule.name.text, rule.name.size, &place))
                return false;
        insert_rule(rules, place, &rule);
        rules->persisted[rule.slot] = true;
        return true;
}
