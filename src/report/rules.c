#include "report/rules.h"

#include <string.h>

#include "base/parse.h"
#include "report/json.h"

static bool take_field(const char **text, char end, char *field, size_t capacity)
{
        size_t size = strcspn(*text, "\t\n");

        if ((*text)[size] != end || size == 0 || size >= capacity || !name_is_clean_utf8(*text, size))
                return false;
        memcpy(field, *text, size);
        field[size] = 0;
        *text += size + 1;
        return true;
}

bool rules_next(const char **text, struct reported_rule *ret_rule)
{
        char wall_ms[24];

        if (!*text || !take_field(text, '\t', wall_ms, sizeof(wall_ms)) || !parse_u64(wall_ms, &ret_rule->wall_ms) ||
            !take_field(text, '\t', ret_rule->by, sizeof(ret_rule->by)) ||
            !take_field(text, '\t', ret_rule->who, sizeof(ret_rule->who)) ||
            !take_field(text, '\n', ret_rule->name, sizeof(ret_rule->name)))
                return false;
        if (strcmp(ret_rule->by, "-") == 0)
                ret_rule->by[0] = 0;
        return true;
}

struct json_object *rules_json_who(const char *who)
{
        struct json_object *words = json_object_new_array();

        for (size_t size; (size = strcspn(who, " ")) > 0; who += size + (who[size] == ' '))
                (void)json_object_array_add(words, json_object_new_string_len(who, (int)size));
        return words;
}

struct json_object *rules_json_one(const struct reported_rule *rule)
{
        struct json_object *object = json_object_new_object();

        json_object_object_add(object, "locks", json_object_new_string(rule->name));
        json_object_object_add(object, "who", rules_json_who(rule->who));
        json_object_object_add(object, "set_by", tool_json_text(rule->by));
        json_object_object_add(object, "set_wall_ms", tool_json_token(rule->wall_ms));
        return object;
}

struct json_object *rules_json(const char *text)
{
        struct json_object *rules = json_object_new_array();
        struct reported_rule rule;

        while (rules_next(&text, &rule))
                (void)json_object_array_add(rules, rules_json_one(&rule));
        return rules;
}
