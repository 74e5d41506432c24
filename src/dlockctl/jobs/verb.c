/* verb.c - what the verbs of "job" share: a request whose refusal ends the command, and the start of their JSON. */
#include "dlockctl/host/job_units.h"
#include "jobs.h"
#include "schedule.h"

struct json_object *job_new_json(const char *name, bool with_files)
{
        struct json_object *files = json_object_new_array();

        if (with_files) {
                (void)json_object_array_add(files, json_object_new_string(job_unit_path(name, "timer")));
                (void)json_object_array_add(files, json_object_new_string(job_unit_path(name, "service")));
        }
        return JSON_OBJECT(JSON_STRING("job", name), { "files", files });
}

bool job_is_yes(const struct tool *tool, const char *name, int r, const struct dlock_answer *answer)
{
        const char *refusal, *old;

        if (r < 0 || answer->outcome != DLOCK_REJECTED)
                return tool_is_yes(r < 0 ? tool_call_failed(tool) : tool_outcome(answer));
        refusal = phrase("%s: refused: %s", name, answer->reason);
        old = schedule_find_old_members(tool->dlock);
        tool_die(EXIT_FORBIDDEN, "%s", old ? old : refusal);
}

bool job_ask(const struct tool *tool, const struct dlock_request *request)
{
        struct dlock_answer answer;

        return job_is_yes(tool, request->lock, dlock_ask(tool->dlock, request, &answer), &answer);
}
