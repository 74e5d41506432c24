/* top_json.c - prints the result of "dlockctl top --once --json". A number that is not known becomes null. */
#include "top.h"

static struct json_object *describe_number(double value)
{
        return value < 0 ? NULL : json_object_new_double(value);
}

static struct json_object *describe_nodes(const struct top *top)
{
        struct json_object *array = json_object_new_array();

        for (size_t i = 0; i < top->nodes.count; i++) {
                const struct top_node *node = &top->nodes.all[i];

                (void)json_object_array_add(
                        array,
                        JSON_OBJECT(JSON_STRING("name", node->name), JSON_TEXT("host", node->host),
                                    JSON_TEXT("host_name", node->host_name), JSON_STRING("state", node->state),
                                    { "behind", node->behind_known ? json_object_new_uint64(node->behind) : NULL },
                                    { "answer_ms", describe_number(node->load->answer_ms) },
                                    { "requests_per_second", describe_number(node->load->requests) },
                                    { "sync_median_ms", describe_number(node->load->sync.median_ms) },
                                    { "sync_p99_ms", describe_number(node->load->sync.p99_ms) },
                                    { "commit_median_ms", describe_number(node->load->commit.median_ms) },
                                    { "commit_p99_ms", describe_number(node->load->commit.p99_ms) }));
        }
        return array;
}

static struct json_object *describe_holds(const struct top_ranking *ranking)
{
        struct json_object *array = json_object_new_array();

        for (size_t i = 0; i < ranking->count; i++)
                (void)json_object_array_add(array, tool_json_row(json_object_new_object(), &ranking->holds[i]->row));
        return array;
}

void top_put_json(const struct top *top)
{
        tool_put_json(JSON_ADD(problems_json(top->problems, SIZE_MAX), JSON_TEXT("leader", top->leader),
                               JSON_NUMBER("term", top->term), JSON_NUMBER("locks", top->lock_count),
                               { "changes_per_second", describe_number(top->changes) },
                               { "nodes", describe_nodes(top) }, { "most_waited", describe_holds(&top->locks.waited) },
                               { "longest_held", describe_holds(&top->locks.oldest) }));
}
