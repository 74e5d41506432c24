/* amend.c - dlockctl job pause, resume and forget. They change only the cluster, so any host can do them. */
#include <stdlib.h>
#include <time.h>

#include "base/os/clock.h"
#include "base/text.h"
#include "hosts.h"
#include "schedule.h"

#define LINE_BYTES (2 * JOBS_QUOTED_SIZE)

/* A removed job counts while other hosts have it. */
static int read_scheduled(const struct tool *tool, const char *name, const char *verb, struct job *ret_job)
{
        int code = jobs_read_one(tool, name, true, ret_job);

        if (code)
                return code;
        if (!*ret_job->schedule || (ret_job->removed && ret_job->host_count == 0))
                return tool_fail(EXIT_NO, "%s is no job with a schedule; dlockctl jobs lists all", name);
        if (!ret_job->knows_hosts)
                return tool_fail(EXIT_FORBIDDEN,
                                 "job %s needs dlock 1.3.0 on all members; dlockctl members shows their versions",
                                 verb);
        return EXIT_YES;
}

static int amend_job(const struct tool *tool, const struct job *job, struct dlock_due due)
{
        struct dlock_answer answer;

        if (hosts_amend(tool->dlock, job->name, due, 0, &answer) < 0)
                return tool_call_failed(tool);
        return job_outcome(tool, job->name, &answer);
}

static int print_result(const struct tool *tool, const char *name, bool is_paused, bool has_changed, const char *line)
{
        struct json_object *object;

        if (!tool->json) {
                tool_print_line(line);
                return EXIT_YES;
        }
        object = job_new_json(name, NULL);
        json_object_object_add(object, "paused", json_object_new_boolean(is_paused));
        json_object_object_add(object, "changed", json_object_new_boolean(has_changed));
        tool_put_json(object);
        return EXIT_YES;
}

int job_pause(const struct tool *tool, const char *name)
{
        char line[LINE_BYTES] = "", quoted[JOBS_QUOTED_SIZE];
        struct job job;
        int code = read_scheduled(tool, name, "pause", &job);

        if (code)
                return code;
        code = amend_job(tool, &job, (struct dlock_due){ .kind = DLOCK_DUE_PAUSE, .schedule = job.schedule });
        if (code > EXIT_NO)
                return code;
        text_add(line, sizeof(line), "%s %s on all hosts.", name, code ? "was already paused" : "is paused");
        if (jobs_look(tool->dlock, name, &job) && job.due.is_running)
                text_add(line, sizeof(line), " Its run on %s goes on.", job.runs->host);
        text_add(line, sizeof(line), " To end the pause: dlockctl job resume %s", jobs_quote(name, quoted));
        return print_result(tool, name, true, code == EXIT_YES, line);
}

/* This host may be in another zone than the hosts of the job. Only their offsets are known, so the month picks one. */
static void enter_zone_of_hosts(const struct job *job, struct calendar *schedule, time_t now_s, char zone[32])
{
        struct due_zone own = calendar_zone(schedule, now_s);
        struct tm now;
        int minutes;

        for (size_t i = 0; i < job->host_count; i++)
                if (due_zone_equal(job->hosts[i].zone, own))
                        return;
        if (job->host_count == 0 || !gmtime_r(&now_s, &now))
                return;
        minutes = now.tm_mon >= 3 && now.tm_mon <= 9 ? job->hosts->zone.july_min : job->hosts->zone.january_min;
        /* TZ counts to the west. */
        (void)snprintf(zone, 32, "JOB%c%d:%02d", minutes < 0 ? '+' : '-', abs(minutes) / 60, abs(minutes) % 60);
        schedule->zone = zone;
}

static int end_pause(const struct tool *tool, const struct job *job)
{
        struct dlock_due due = {
                .kind = DLOCK_DUE_RESUME, .schedule = job->schedule, .grace_ms = job->grace_ms, .id = job->pause_id
        };
        const struct dlock_request request = { .operation = DLOCK_OP_DUE, .lock = job->name, .due = &due };
        char problem[CALENDAR_PROBLEM_BYTES], zone[32];
        struct dlock_answer answer;
        struct calendar schedule;

        if (!calendar_parse(job->schedule, &schedule, problem))
                return tool_fail(EXIT_USAGE, "%s has the schedule '%s': %s", job->name, job->schedule, problem);
        due.due_wall_ms = due.now_wall_ms = clock_wall_ms();
        enter_zone_of_hosts(job, &schedule, (time_t)(due.now_wall_ms / 1000), zone);
        due.next_wall_ms = 1000 * (uint64_t)calendar_next(&schedule, (int64_t)(due.now_wall_ms / 1000));
        if (dlock_ask(tool->dlock, &request, &answer) < 0)
                return tool_call_failed(tool);
        return job_outcome(tool, job->name, &answer);
}

int job_resume(const struct tool *tool, const char *name)
{
        char line[LINE_BYTES] = "", when[JOBS_WORDS_SIZE];
        struct job job;
        int code = read_scheduled(tool, name, "resume", &job);

        if (code)
                return code;
        code = end_pause(tool, &job);
        if (code > EXIT_NO)
                return code;
        text_add(line, sizeof(line), "%s %s.", name, code ? "was not paused" : "is resumed");
        if (jobs_look(tool->dlock, name, &job))
                text_add(line, sizeof(line), " Its next due time is %s.", jobs_when(job.due.next_wall_ms, when));
        if (job.due.is_paused)
                return tool_fail(EXIT_NO, "somebody has just paused %s again", name);
        return print_result(tool, name, false, code == EXIT_YES, line);
}

int job_forget(const struct tool *tool, const char *name, const char *host_name)
{
        char line[LINE_BYTES] = "", hosts[JOB_HOSTS_TEXT_SIZE];
        const struct job_host *host;
        struct job job;
        int code = read_scheduled(tool, name, "forget", &job);

        if (code)
                return code;
        host = job_hosts_find(&job, host_name);
        if (!host)
                return tool_fail(EXIT_NO, "%s has no host %.80s; it has %s", name, host_name,
                                 job.host_count > 0 ? job_hosts_list(&job, false, hosts) : "none");
        code = amend_job(
                tool, &job,
                (struct dlock_due){ .kind = DLOCK_DUE_FORGET_HOST, .schedule = host->schedule, .id = host->id });
        if (code)
                return code == EXIT_NO ? tool_fail(code, "the record of %s has just changed", host_name) : code;
        text_add(line, sizeof(line), "%s is no longer a host of %s, until it starts the job again.", host_name, name);
        return print_result(tool, name, job.due.is_paused, true, line);
}
