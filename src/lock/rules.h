/* rules.h - who may take which lock (G1 to G7).
 *
 * The rules are a part of the table. Only the decision about a request for a lock reads them, so holders and waiters
 * keep their places when a rule comes. format/rule.h has the text of a rule. */
#pragma once

#include <string.h>

#include "format/rule.h"
#include "lock/decide.h"

/* A rule, or the entry that sets it. */
struct lock_rule {
        struct lock_name name;
        char who[LIMIT_RULE_BYTES + 1]; /* "": the entry removes the rule */
        char by[RULE_BY_BYTES + 1];
        uint64_t index, wall_ms; /* of the entry. A built-in rule has an index that no log reaches */
        unsigned slot;           /* in the key of its record */
};

struct lock_rules {
        size_t count, dirty_count;
        bool is_active;             /* there is a rule, or one is in flight */
        bool guards_alarms;         /* against guests; it follows from the feature level */
        struct lock_name in_flight; /* leader: of the rule that is not applied yet; size 0: none */
        struct lock_rule *sorted[LIMIT_RULES], *slots[LIMIT_RULES];
        bool dirty[LIMIT_RULES], persisted[LIMIT_RULES]; /* by slot */
};

const struct lock_rules *lock_table_rules(const struct lock_table *table);
void lock_rules_done(struct lock_rules *rules);

/* --- deciding --- */

/* False: no rule covers a lock of this request. A cluster without rules pays only for this check. */
static inline bool lock_rules_may_cover(const struct lock_rules *rules, const struct lock_request *request)
{
        return rules->is_active || request->further.count > 0 ||
               memcmp(request->name.text, RULE_RESERVED, sizeof(RULE_RESERVED) - 1) == 0;
}

/* G1: the longest rule that covers the lock. Skips the rule named except, if given. NULL: there is none. */
const struct lock_rule *lock_rules_find(const struct lock_rules *rules, const char *lock, const char *except);
/* G6: a rule gives rights to this name of a member in particular. */
bool lock_rules_single_out(const struct lock_rules *rules, const char *host);
/* NULL: there is no such rule. */
const struct lock_rule *lock_rules_named(const struct lock_rules *rules, const struct lock_name *name);
/* LOCK_YES, LOCK_FORBIDDEN, or LOCK_NAMELESS if the asker has no name yet. rule may be NULL. */
enum lock_outcome lock_rule_judge(const struct lock_rule *rule, const struct principal *principal,
                                  const struct lock_asker *asker);
/* The same for all locks of a request, or LOCK_LATER while one of their rules is in flight (G3). */
struct lock_answer lock_rules_judge(const struct lock_rules *rules, const struct lock_request *request);
/* The words for a LOCK_FORBIDDEN. host: the member that the client has asked. */
void lock_rules_explain(const struct lock_rules *rules, const struct lock_answer *answer, const char *host,
                        char reason[LIMIT_REASON_BYTES + 1]);

/* --- changing --- */

void lock_rule_put(struct bytes *bytes, const struct lock_rule *rule);
/* Decodes the body of an entry. False: it is malformed. */
bool lock_rule_get(const void *body, size_t size, struct lock_rule *ret_rule);
/* The leader has appended an entry for the rule of this name. NULL: it has lost its leadership. */
void lock_table_expect_rule(struct lock_table *table, const struct lock_name *name);
void lock_table_apply_rule(struct lock_table *table, const struct lock_moment *moment, const struct lock_rule *rule);

/* --- records, for image.c. They are among those of LOCK_IMAGE_PROMISE, so a database needs no new table. --- */

#define LOCK_RULE_KEY "rule "
bool lock_rules_take_image(struct lock_rules *rules, struct lock_image *image);
void lock_rules_make_image(const struct lock_rules *rules, unsigned slot, struct lock_image *image);
bool lock_rules_load(struct lock_rules *rules, const char *key, const char *label, uint64_t number, const void *body,
                     size_t size);
