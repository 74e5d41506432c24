/* rules_image.h - encodes a rule for the log and for the database, and decodes it.
 *
 * A rule (rules.h) has the name of the locks that it covers, says "who" may take them, and "by" whom it was set. In the
 * table it has a fixed number, its "slot". A slot is "dirty" while its row in the database is not up to date. */
#pragma once

#include "lock/table.h"

struct lock_rule;
struct lock_rules;

/* Encodes the rule as the body of a log entry. */
void lock_rule_put(struct bytes *bytes, const struct lock_rule *rule);
/* Decodes the body of an entry that sets a rule. Returns false if it is malformed. */
bool lock_rule_get(const void *body, size_t size, struct lock_rule *ret_rule);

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
