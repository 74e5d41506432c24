/* needs_command.c - dlockctl job needs JOB: shows which variables a host must have, and overrides that list. */
#include <string.h>
#include <unistd.h>

#include "dlockctl/needs.h"
#include "jobs.h"
#include "report/job_needs.h"
#include "variables.h"

static struct needs_list read_list(const struct tool *tool, const char *job)
{
        struct needs_list list;

        if (!needs_ask(tool->dlock, job, NEEDS_CONSISTENT, /* timeout_ms= */ 0, &list))
                tool_die(EXIT_UNKNOWN, "cannot read what %s uses: no node with a majority answers", job);
        return list;
}

/* --- overriding --- */

static void store(const struct tool *tool, const char *job, const struct needs_record *record)
{
        const struct dlock_request request = needs_request_store(job, /* token= */ 0, record, /* timeout_ms= */ 0);
        struct dlock_answer answer;

        tool_require(tool_request(tool, &request, &answer));
}

/* The list comes from the records of the hosts, so the name must leave each of them. */
static void forget_name(const struct tool *tool, const char *job, const char *name)
{
        const struct needs_list list = read_list(tool, job);
        struct needs_record record;

        if (!needs_has_name(list.names, name))
                tool_die(EXIT_NO, "%s is not listed for %s: \"dlockctl job needs %s\" shows the list", name, job,
                         jobs_quote(job));
        for (const char *rest = list.records; needs_take_record(&rest, &record);) {
                if (needs_has_name(record.names, name)) {
                        needs_remove_name(record.names, name);
                        store(tool, job, &record);
                }
        }
        if (!tool->json)
                tool_say("%s is forgotten. A host that has it lists it again at the job's next start there.", name);
}

static void forget_values(const struct tool *tool, const char *job)
{
        const struct needs_record no_edition = needs_make_record(NEEDS_OF_WORK);

        if (read_list(tool, job).edition == 0)
                tool_die(EXIT_NO, "no deploy has changed the variables of %s, so there is nothing to forget", job);
        store(tool, job, &no_edition);
        if (!tool->json)
                tool_say("The last change of values is forgotten. Each host runs %s with the values that it has.", job);
}

/* --- showing --- */

static void print_json(const struct job *job, const struct needs_list *list)
{
        struct json_object *names = json_object_new_array(), *barred = json_object_new_array();
        char name[LIMIT_UNIT_BYTES + 1];

        for (const char *rest = list->names; needs_take_name(&rest, name);)
                (void)json_object_array_add(names, json_object_new_string(name));
        for (const struct job_host *host = job->hosts; host < job->hosts + job->host_count; host++)
                if (host->is_barred)
                        (void)json_object_array_add(
                                barred, JSON_OBJECT(JSON_STRING("host", host->name), JSON_TEXT("lacks", host->lack)));
        tool_put_json(JSON_OBJECT(JSON_STRING("job", job->name), { "variables", names },
                                  JSON_TEXT("listed_by", list->names[0] != '\0' ? list->names_host : ""),
                                  JSON_TEXT("deployed_by", list->edition != 0 ? list->edition_host : ""),
                                  JSON_NUMBER("edition", list->edition), { "barred", barred }));
}

static void print_text(const struct job *job, const struct needs_list *list)
{
        if (!list->is_kept) {
                tool_say("The cluster lists nothing until all hosts are upgraded.");
                return;
        }
        if (list->names[0] != '\0')
                tool_say("%s runs only on a host whose %s sets these names, as on %s: %s", job->name,
                         variables_admin_path(job->name), list->names_host, list->names);
        if (list->edition != 0)
                tool_say("%s runs only on a host that has had the deploy that changed its variables on %s.", job->name,
                         list->edition_host);
        if (list->names[0] == '\0' && list->edition == 0)
                tool_say("No variable is listed for %s, so no host is kept from running it.", job->name);
        if (job_needs_has_barred_host(job))
                tool_say("%s", job_needs_describe(job));
}

void job_needs(struct tool *tool, char **operands)
{
        const struct job_options *options = tool->options;
        const char *name = operands[0];
        struct job job;

        if ((options->forget || options->forget_values) && geteuid() != 0)
                tool_die(EXIT_USAGE, "only root can change what a job needs");
        tool->changes_nothing = !options->forget && !options->forget_values;
        tool_require(jobs_read_one(tool, name, /* consistent= */ true, &job));
        if (job.name[0] == '\0')
                tool_die(EXIT_NO, "there is no job %s: \"dlockctl jobs\" lists them", name);
        if (options->forget)
                forget_name(tool, name, options->forget);
        if (options->forget_values)
                forget_values(tool, name);

        const struct needs_list list = read_list(tool, name);

        tool_require(jobs_read_one(tool, name, /* consistent= */ false, &job));
        if (tool->json)
                print_json(&job, &list);
        else
                print_text(&job, &list);
}
