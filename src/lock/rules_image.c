/* rules_image.c - the bytes of a rule. A row has those of the log entry, and then the entry's index and time. */
#include "lock/rules_image.h"

#include <stdio.h>

#include "base/parse.h"
#include "lock/rules.h"

/* The version of the encoding. It is the first byte of a rule, in the log and in the database. */
#define RULE_FORMAT 1

/* --- in the log --- */

/* Encodes the rule if codec.out is set, and decodes it if codec.in is set. */
static void code_rule(struct codec codec, struct lock_rule *rule)
{
        uint8_t format = RULE_FORMAT;

        codec_u8(codec, &format);
        codec_lock_name(codec, /* may_be_empty= */ false, &rule->name);
        codec_text16(codec, rule->who, sizeof(rule->who));
        codec_text8(codec, rule->by, sizeof(rule->by));
        codec_check(codec, format == RULE_FORMAT && !rule_is_reserved(rule->name.text) && rule_who_is_valid(rule->who));
        codec_check(codec, rule->by[0] != '\0' && name_is_clean_utf8(rule->by, strlen(rule->by)));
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

/* --- in the database --- */

/* Encodes or decodes a rule as the database stores it, with the index and the time of its entry. */
static void code_record(struct codec codec, struct lock_rule *rule)
{
        code_rule(codec, rule);
        codec_u64(codec, &rule->index);
        codec_u64(codec, &rule->wall_ms);
}

bool lock_rules_take_image(struct lock_rules *rules, struct lock_image *image)
{
        unsigned slot;

        if (!lock_rules_take_dirty_slot(rules, &slot))
                return false;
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

        if (!parse_u64(key + strlen(LOCK_RULE_KEY), &slot) || slot >= LIMIT_RULES)
                return false;
        rule.slot = (unsigned)slot;
        (void)snprintf(own_key, sizeof(own_key), LOCK_RULE_KEY "%u", rule.slot);
        code_record((struct codec){ .in = &reader }, &rule);
        /* The row must be exactly the one that this rule would be stored as. */
        if (!bytes_reader_finished(&reader) || strcmp(key, own_key) != 0 || strcmp(label, rule.name.text) != 0 ||
            number != rule.index)
                return false;
        /* Only an entry that removes a rule allows nobody. */
        if (rule.who[0] == '\0')
                return false;
        return lock_rules_add_stored(rules, &rule);
}
