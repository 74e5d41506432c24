#include "json.h"
#include "problems.h"

struct json_object *problems_json(const struct problems *problems, size_t most)
{
        struct json_object *whole = json_object_new_object(), *list = json_object_new_array();

        for (size_t i = 0; i < MIN(problems->count, most); i++) {
                const struct problem *problem = &problems->all[i];
                struct json_object *object = json_object_new_object();

                json_object_object_add(object, "kind", json_object_new_string(problem_kind_name(problem->kind)));
                json_object_object_add(object, "subject", json_object_new_string(problem->subject));
                json_object_object_add(object, "since_wall_ms", json_object_new_uint64(problem->since_wall_ms));
                json_object_object_add(object, "text", json_object_new_string(problem->sentence));
                json_object_object_add(object, "command", json_object_new_string(problem->command));
                json_object_object_add(object, "may_heal", json_object_new_boolean(problem->may_heal));
                (void)json_object_array_add(list, object);
        }
        json_object_object_add(whole, "problems", list);
        json_object_object_add(whole, "count", json_object_new_uint64(problems->count));
        return whole;
}
