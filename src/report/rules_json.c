/* rules_json.c - rules as JSON. It is apart from rules.c, so that dlock-reboot needs no json-c. */
#include <string.h>

#include "report/json.h"
#include "report/rules.h"

struct json_object *rules_json_who(const char *who)
{
        struct json_object *words = json_object_new_array();

        for (size_t size; (size = strcspn(who, " ")) > 0; who += size + (who[size] == ' '))
                (void)json_object_array_add(words, json_object_new_string_len(who, (int)size));
        return words;
}

struct json_object *rules_json_one(const struct reported_rule *rule)
{
        return JSON_OBJECT(JSON_STRING("locks", rule->name), { "who", rules_json_who(rule->who) },
                           JSON_TEXT("set_by", rule->by), JSON_TOKEN("set_wall_ms", rule->wall_ms));
}

struct json_object *rules_json(const char *text)
{
        struct json_object *rules = json_object_new_array();
        struct reported_rule rule;

        while (rules_next(&text, &rule))
                (void)json_object_array_add(rules, rules_json_one(&rule));
        return rules;
}
