/* rules.h - the rules that say who may acquire which lock (G1 to G7).
 *
 * A rule names a lock or a prefix, such as "deploy/", and lists the users and hosts that it allows. If several rules
 * cover a lock, the one with the longest name decides. If no rule covers it, everybody may acquire the lock.
 * format/rule.h has the syntax.
 *
 * An operator sets a rule by a log entry, so the rules are a part of the replicated table. The leader checks them only
 * when it decides a request. So a new rule does not affect the clients that already hold a lock or wait for it. */
#pragma once

#include <string.h>

#include "format/rule.h"
#include "lock/decide.h"

/* A rule in the table, or the contents of the entry that sets it. */
struct lock_rule {
        struct lock_name name;
        char who[LIMIT_RULE_BYTES + 1]; /* the allowed users and hosts; "" in an entry that removes the rule */
        char by[RULE_BY_BYTES + 1];     /* the operator who set the rule, such as "root@db1" */
        /* The index and the time of the entry that set the rule. The rules for dlock's own locks are built in. They
         * have no entry, and get an index that is higher than any real one. */
        uint64_t index, wall_ms;
        unsigned slot; /* its place in slots[], which is also a part of its key in the database */
};

struct lock_rules {
        size_t count, dirty_count; /* the number of rules, and of true elements in dirty[] */
        bool is_active;            /* there is a rule, or one is in flight */
        bool guards_alarms;        /* guests may not take locks below "dlock/alarm/"; set from LEVEL_ALARMS on */
        /* On the leader, the name of the rule whose entry is appended but not applied yet. It is empty if there is
         * none. */
        struct lock_name in_flight;
        /* Both arrays point to the same rules. sorted[] is ordered by name. In slots[], a rule keeps its position. */
        struct lock_rule *sorted[LIMIT_RULES], *slots[LIMIT_RULES];
        /* For each slot: whether it has changed since the last base snapshot, and whether the database has a row for
         * it. */
        bool dirty[LIMIT_RULES], persisted[LIMIT_RULES];
};

const struct lock_rules *lock_table_rules(const struct lock_table *table);
void lock_rules_done(struct lock_rules *rules);

/* --- deciding --- */

/* A quick check, so that a cluster without rules can skip the search. If it returns false, no rule covers any lock of
 * this request.
 *
 * Even a cluster without rules has the built-in ones, which cover names that begin with RULE_RESERVED. Only the first
 * lock of the request is compared with that prefix. If the request has further locks, they could be reserved, so the
 * result is true. */
static inline bool lock_rules_may_cover(const struct lock_rules *rules, const struct lock_request *request)
{
        return rules->is_active || request->further.count > 0 ||
               memcmp(request->name.text, RULE_RESERVED, sizeof(RULE_RESERVED) - 1) == 0;
}

/* Returns the rule that decides about this lock, or NULL if no rule covers it. Among several rules, the one with the
 * longest name decides (G1). The parameter "except" is the name of a rule to ignore, or NULL. */
const struct lock_rule *lock_rules_find(const struct lock_rules *rules, const char *lock, const char *except);
/* True if a rule allows the member name "host", but not all names that differ from it only in the final number. If
 * "host" is "web-3", a rule with "@web-3" counts. A rule with "@web*" does not, because it allows all such names. The
 * leader never chooses such a name for a new member, because that member would get the rights by accident (G6). */
bool lock_rules_single_out(const struct lock_rules *rules, const char *host);
/* Returns the rule with exactly this name, or NULL. */
const struct lock_rule *lock_rules_named(const struct lock_rules *rules, const struct lock_name *name);
/* Checks a user against one rule. Returns LOCK_YES or LOCK_FORBIDDEN, or LOCK_NAMELESS if the user's name must be
 * looked up first. rule may be NULL, which allows everybody. */
enum lock_outcome lock_rule_judge(const struct lock_rule *rule, const struct principal *principal,
                                  const struct lock_asker *asker);
/* Checks the user against the rule of each lock in the request, as lock_rule_judge does.
 *
 * An entry in flight may be about to change a rule that covers one of these locks. The request would come after that
 * entry in the log, so the new rule must decide it, but the table still has the old one. The outcome is then
 * LOCK_LATER, which makes the request wait (G3). */
struct lock_answer lock_rules_judge(const struct lock_rules *rules, const struct lock_request *request);
/* Writes the message that explains a LOCK_FORBIDDEN to the user. host is the name of the member that the client
 * asked. */
void lock_rules_explain(const struct lock_rules *rules, const struct lock_answer *answer, const char *host,
                        char reason[LIMIT_REASON_BYTES + 1]);

/* --- changing --- */

/* Encodes the rule as the body of a log entry. */
void lock_rule_put(struct bytes *bytes, const struct lock_rule *rule);
/* Decodes the body of an entry that sets a rule. Returns false if it is malformed. */
bool lock_rule_get(const void *body, size_t size, struct lock_rule *ret_rule);
/* The leader calls this when it has appended an entry for the rule with this name. A leader that loses its leadership
 * calls it with NULL, because the entry may then never be applied. */
void lock_table_expect_rule(struct lock_table *table, const struct lock_name *name);
/* Applies an entry that sets or removes a rule. "moment" has the index and the time of that entry. */
void lock_table_apply_rule(struct lock_table *table, const struct lock_moment *moment, const struct lock_rule *rule);

/* --- storing and loading, for image.c --- */

/* An "image" is a record in the form of a database row. Rules share the kind LOCK_IMAGE_PROMISE with some unrelated
 * records, so the database needs no extra table for them. The key of a rule's row is this prefix and the number of its
 * slot, such as "rule 7". */
#define LOCK_RULE_KEY "rule "
/* Makes the image of one dirty slot, and marks that slot as clean. Returns false if no slot is dirty. */
bool lock_rules_take_image(struct lock_rules *rules, struct lock_image *image);
/* Makes the image of this slot. If the slot has no rule, the image says that the row must be deleted. */
void lock_rules_make_image(const struct lock_rules *rules, unsigned slot, struct lock_image *image);
/* Adds a rule from the columns of its row in the database. Returns false if the row is malformed, or if its slot or its
 * name is in use already. */
bool lock_rules_load(struct lock_rules *rules, const char *key, const char *label, uint64_t number, const void *body,
                     size_t size);
