#include "report/rules.h"

#include <string.h>

#include "format/line.h"
#include "report/json.h"

/* These texts go to terminals and into JSON. */
static void read_clean_text(struct line *line, char *field, size_t size)
{
        line_read_text(line, field, size);
        if (!*field || !name_is_clean_utf8(field, strlen(field)))
                line->bad = true;
}

bool rules_next(const char **text, struct reported_rule *ret_rule)
{
        struct line line;

        if (!line_next(text, '\t', &line))
                return false;
        ret_rule->wall_ms = line_read_number(&line);
        read_clean_text(&line, ret_rule->by, sizeof(ret_rule->by));
        read_clean_text(&line, ret_rule->who, sizeof(ret_rule->who));
        read_clean_text(&line, ret_rule->name, sizeof(ret_rule->name));
        if (line.bad || line_has_field(&line))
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
