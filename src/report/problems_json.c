#include "report/json.h"
#include "report/problems.h"

struct json_object *problems_json(const struct problems *problems, size_t most)
{
        struct json_object *list = json_object_new_array();

        for (size_t i = 0; i < MIN(problems->count, most); i++) {
                const struct problem *problem = &problems->all[i];
                struct json_object *item = JSON_OBJECT(
                        JSON_STRING("kind", problem_kind_name(problem->kind)), JSON_STRING("subject", problem->subject),
                        JSON_NUMBER("since_wall_ms", problem->since_wall_ms), JSON_STRING("text", problem->sentence),
                        JSON_STRING("command", problem->command), JSON_BOOL("may_heal", problem->may_heal));

                (void)json_object_array_add(list, item);
        }
        return JSON_OBJECT({ "problems", list }, JSON_NUMBER("count", problems->count));
}
