/* manage.c - dlockctl job: picks the verb, runs a job now, and removes it. */
#include <errno.h>
#include <poll.h>
#include <string.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/text.h"
#include "dlockctl/lease/lease.h"
#include "dlockctl/service/service.h"
#include "dlockctl/suggest.h"
#include "report/requests.h"
#include "report/jobs_json.h"
#include "hosts.h"
#include "jobs.h"
#include "schedule.h"

#define UNIT_LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789:-_."
#define ESCAPED_BYTES_MAX 200
/* The pause between two looks at a run doubles. */
#define PAUSE_MS_MIN 50
#define PAUSE_MS_MAX 1000

/* --- what the verbs share --- */

/* False: the name is too long for a unit. */
static bool find_units(const char *name, struct job_units *ret_units)
{
        char escaped[ESCAPED_BYTES_MAX + 2] = "";

        for (; *name; name++)
                text_add(escaped, sizeof(escaped), strchr(UNIT_LETTERS, *name) ? "%c" : "\\x%02x",
                         (unsigned char)*name);
        (void)snprintf(ret_units->timer, JOB_UNIT_BYTES, "dlock-job-%s.timer", escaped);
        (void)snprintf(ret_units->service, JOB_UNIT_BYTES, "dlock-job-%s.service", escaped);
        return strlen(escaped) <= ESCAPED_BYTES_MAX;
}

const char *job_unit_path(const char *unit, char path[PATH_MAX])
{
        (void)snprintf(path, PATH_MAX, SERVICES_UNITS "/%s", unit);
        return path;
}

static bool is_written(const char *unit)
{
        return access(job_unit_path(unit, (char[PATH_MAX]){ 0 }), F_OK) == 0;
}

bool job_has_units(const char *name)
{
        struct job_units units;

        return find_units(name, &units) && is_written(units.service);
}

struct json_object *job_new_json(const char *name, const struct job_units *units)
{
        struct json_object *object = json_object_new_object(), *files = json_object_new_array();
        char path[PATH_MAX];

        if (units) {
                (void)json_object_array_add(files, json_object_new_string(job_unit_path(units->timer, path)));
                (void)json_object_array_add(files, json_object_new_string(job_unit_path(units->service, path)));
        }
        json_object_object_add(object, "job", json_object_new_string(name));
        json_object_object_add(object, "files", files);
        return object;
}

int job_outcome(const struct tool *tool, const char *name, const struct dlock_answer *answer)
{
        char text[1024];

        if (answer->outcome != DLOCK_REJECTED)
                return tool_outcome(answer);
        (void)snprintf(text, sizeof(text), "%s: refused: %s", name, answer->reason);
        (void)schedule_find_old_members(tool->dlock, text, sizeof(text));
        return tool_fail(EXIT_FORBIDDEN, "%s", text);
}

/* --- run --- */

static int allow_repeat(const struct tool *tool, const char *name, const struct job *job)
{
        const struct dlock_request show = { .operation = DLOCK_OP_SHOW, .lock = name, .consistent = 1 };
        const struct dlock_request reset =
                request_reset_period(name, job->period_token, "dlockctl job run", (uint32_t)getpid());
        struct dlock_answer answer;
        char holder[1024];
        int code = tool_request(tool, &show, &answer);

        if (code > EXIT_NO)
                return code;
        if (answer.count > 0) {
                lease_tell_holder(name, answer.rows, 0, holder, sizeof(holder));
                return tool_fail(EXIT_NO, "refused during a run: %s", holder);
        }
        code = *job->name ? tool_request(tool, &reset, &answer) : EXIT_YES;
        return code == EXIT_NO ? tool_fail(EXIT_NO, "refused during a run: %s has just begun", name) : code;
}

/* The first run after this token. NULL: none has begun. */
static const struct job_run *find_run(const struct job *job, uint64_t token)
{
        for (size_t i = job->run_count; i-- > 0;)
                if (job->runs[i].token > token)
                        return &job->runs[i];
        return NULL;
}

/* Returns when a run after this token has ended, on any host, or when the unit has ended without one. */
static int start_and_wait(const struct tool *tool, const char *name, const char *unit, uint64_t token, struct job *job)
{
        int code = SYSTEMCTL("start", unit);

        for (int pause_ms = PAUSE_MS_MIN; code == EXIT_YES; pause_ms = MIN(2 * pause_ms, PAUSE_MS_MAX)) {
                bool is_active = systemctl_is(unit, "active");
                const struct job_run *run;

                code = jobs_read_one(tool, name, !is_active, job);
                run = find_run(job, token);
                if (run ? run->result != JOB_RUNS : !is_active)
                        break;
                (void)poll(NULL, 0, pause_ms);
        }
        return code;
}

static int tell_result(const struct tool *tool, const struct job *job, const struct job_run *run, const char *look)
{
        char line[2048], result[JOBS_WORDS_SIZE], took[JOBS_WORDS_SIZE];

        if (tool->json) {
                struct json_object *object = job_new_json(job->name, NULL);

                json_object_object_add(object, "result", json_object_new_string(job_result_name(run->result)));
                json_object_object_add(object, "status", run->status < 0 ? NULL : json_object_new_int(run->status));
                json_object_object_add(object, "host", tool_json_text(run->host));
                jobs_json_add_details(object, run);
                tool_put_json(object);
        } else {
                (void)snprintf(line, sizeof(line), "%s: %s, on %s, took %s. Output there: %s", job->name,
                               jobs_result(job, run, run->user, result), run->host, jobs_took(run->took_ms, took),
                               look);
                tool_print_line(line);
        }
        return run->result == JOB_OK ? EXIT_YES : EXIT_NO;
}

/* This host has no timer. A repeat would run within the hour on a host that has one, so only a crontab gets it. */
static int allow_for_crontab(const struct tool *tool, const char *name, const struct job *job)
{
        char own[LIMIT_HOST_BYTES + 1], hosts[JOB_HOSTS_TEXT_SIZE];
        const struct job_host *host = job_hosts_find(job, hosts_own_name(tool->dlock, job, own));
        bool has_timers = *job_hosts_list(job, true, hosts);
        int code;

        if (!*job->schedule || job->removed)
                return tool_fail(EXIT_NO, "%s is no job with a schedule, and was not added on this host", name);
        if (job->host_count == 0)
                has_timers = job->run_count == 0 || text_after(job->unit, "dlock-job-");
        if (has_timers && (!host || host->has_timer))
                return tool_fail(
                        EXIT_NO, "%s was not added on this host, so nothing was changed; type this command on %s%s",
                        name, strchr(hosts, ',') ? "one of " : "", *hosts ? hosts : "a host that has its timer");
        code = allow_repeat(tool, name, job);
        if (code)
                return code;
        return tool_fail(
                EXIT_NO,
                "%s may run once more now, but was not added on this host: type the command of its crontab line. Otherwise %s%s",
                name, has_timers ? "a timer runs it within the hour, on one of: " : "it runs at its next due time",
                hosts);
}

/* units NULL: this host has none. */
static int run_now(struct tool *tool, const char *name, const struct job_units *units)
{
        char quoted[JOBS_QUOTED_SIZE], look[JOBS_QUOTED_SIZE + 16] = "";
        struct job job;
        uint64_t token;
        int code = jobs_read_one(tool, name, true, &job);

        if (code == EXIT_YES && job.due.is_paused)
                return tool_fail(EXIT_NO, "%s is paused, so nothing was run; to end the pause: dlockctl job resume %s",
                                 name, jobs_quote(name, quoted));
        if (code == EXIT_YES && !units)
                return allow_for_crontab(tool, name, &job);
        if (code == EXIT_YES)
                code = allow_repeat(tool, name, &job);
        if (code)
                return code;
        token = job.runs[0].token;
        text_add(look, sizeof(look), "journalctl -u %s", jobs_quote(units->service, quoted));
        /* The timer may just have started the unit, and that start may have decided to skip. */
        for (int i = 0; i < 2 && code == EXIT_YES && !find_run(&job, token); i++)
                code = start_and_wait(tool, name, units->service, token, &job);
        if (code == EXIT_YES && !find_run(&job, token))
                return tool_fail(EXIT_NO, "%s did not run, so its next start on any host repeats it; to see why: %s",
                                 name, look);
        return code ? code : tell_result(tool, &job, find_run(&job, token), look);
}

/* --- remove --- */

/* A start that still waits would revive the job, so the service stops too. */
static int delete_units(const struct job_units *units)
{
        const char *const both[] = { units->timer, units->service };
        char path[PATH_MAX];
        int code = is_written(units->timer) ? SYSTEMCTL("disable", "--now", "--no-reload", units->timer) : EXIT_YES;

        if (code == EXIT_YES)
                code = SYSTEMCTL("stop", units->service);
        for (size_t i = 0; code == EXIT_YES && i < ARRAY_SIZE(both); i++)
                if (unlink(job_unit_path(both[i], path)) < 0 && errno != ENOENT)
                        code = tool_fail(EXIT_USAGE, "cannot delete %s: %s", path, strerror(errno));
        setup_sync();
        return code ? code : SYSTEMCTL("daemon-reload");
}

static bool runs_here(const struct tool *tool, const char *name, const struct job_units *units)
{
        char own[LIMIT_HOST_BYTES + 1];
        struct job job;

        return units && systemctl_is(units->service, "active") && jobs_look(tool->dlock, name, &job) &&
               job.due.is_running && strcmp(job.runs->host, hosts_own_name(tool->dlock, &job, own)) == 0;
}

static void print_remaining_hosts(const struct tool *tool, const char *name)
{
        char hosts[JOB_HOSTS_TEXT_SIZE];
        struct job job;

        if (!jobs_look(tool->dlock, name, &job) || job.host_count == 0)
                return;
        (void)printf("These hosts still have it: ");
        tool_print_line(job_hosts_list(&job, false, hosts));
}

static int remove_job(const struct tool *tool, const char *name, const struct job_units *units)
{
        const struct dlock_request request = { .operation = DLOCK_OP_REMOVE_JOB,
                                               .lock = name,
                                               .pid = (uint32_t)getpid() };
        struct dlock_answer answer;
        char path[PATH_MAX];
        bool stops_run = runs_here(tool, name, units);
        int code;

        if (stops_run)
                (void)tool_fail(0, "stopping the run of %s on this host", name);
        code = units ? delete_units(units) : EXIT_YES;
        if (code)
                return code;
        if (units && !tool->json)
                (void)printf("Deleted %s and %s.\n", job_unit_path(units->timer, path), units->service);
        code = dlock_ask(tool->dlock, &request, &answer) < 0 ? tool_call_failed(tool)
                                                             : job_outcome(tool, name, &answer);
        if (code > EXIT_NO)
                return code;
        if (code == EXIT_NO && !units)
                return tool_fail(EXIT_NO, "there is no job %s, and this host has no timer for it", name);
        if (tool->json) {
                struct json_object *object = job_new_json(name, units);

                json_object_object_add(object, "removed", json_object_new_boolean(true));
                json_object_object_add(object, "stopped", json_object_new_boolean(stops_run));
                tool_put_json(object);
        } else {
                tool_print(stdout, name);
                (void)printf(
                        " is no longer watched. Remove its timer or crontab line on all hosts, or the next start "
                        "brings it back.\n");
                print_remaining_hosts(tool, name);
        }
        return EXIT_YES;
}

/* --- the command --- */

static bool is_schedule(const char *word)
{
        char problem[CALENDAR_PROBLEM_BYTES];
        struct calendar calendar;

        return word && calendar_parse(word, &calendar, problem);
}

/* The words after "job add". NULL: it is not known what they lack. */
static const char *find_missing(char **words)
{
        if (is_schedule(words[1]))
                return NULL;
        if (is_schedule(words[0]))
                return "the name of the job is";
        /* A schedule with a typo gets its own message. */
        if (!words[1] || strchr(words[1], ' ') || *words[1] == '@')
                return NULL;
        if (suggest_is_program(words[0]))
                return "the name of the job or its schedule is";
        return suggest_is_program(words[1]) ? "the schedule is" : NULL;
}

static int check_usage(const struct tool *tool, char **operands)
{
        const struct job_options *options = tool->options;
        const char *verb = operands[0] ? operands[0] : "";
        bool adds = strcmp(verb, "add") == 0, lists = strcmp(verb, "list") == 0, has_job = *verb && operands[1];
        bool forgets = strcmp(verb, "forget") == 0;
        bool changes = adds || forgets || strcmp(verb, "run") == 0 || strcmp(verb, "remove") == 0 ||
                       strcmp(verb, "pause") == 0 || strcmp(verb, "resume") == 0;

        if (forgets && (!has_job || !operands[2] || operands[3]))
                return tool_fail(EXIT_USAGE, "expected dlockctl job forget JOB HOST");
        if (!(lists || (changes && has_job)) || (has_job && operands[2] && !adds && !forgets))
                return tool_fail(EXIT_USAGE,
                                 "expected dlockctl job add JOB SCHEDULE -- COMMAND, or job run|pause|resume|remove "
                                 "JOB; dlockctl jobs lists them");
        if (adds && find_missing(operands + 1))
                return tool_fail(EXIT_USAGE, "%s missing: expected dlockctl job add JOB '%s' -- COMMAND",
                                 find_missing(operands + 1), is_schedule(operands[1]) ? operands[1] : "30 2 * * *");
        if (adds && (!operands[2] || !operands[3]))
                return tool_fail(EXIT_USAGE, "missing argument: expected dlockctl job add JOB '30 2 * * *' -- COMMAND");
        if (!adds && (options->user || options->until_success || options->late_after_ms != 0 || options->ttl_ms != 0 ||
                      options->print))
                return tool_fail(EXIT_USAGE,
                                 "misplaced option: --user, --until-success, --late-after, --ttl and --print belong to "
                                 "job add");
        return adds && !options->exact_name ? MAX(suggest_check_name(operands[1]), 0) : EXIT_YES;
}

static int command_job(struct tool *tool, char **operands)
{
        const struct job_options *options = tool->options;
        struct schedule schedule = { .late_after_ms = options->late_after_ms, .until_success = options->until_success };
        struct job_units units;
        bool adds, fits, uses_units, has_units;
        int code = check_usage(tool, operands);

        if (code)
                return code;
        tool->changes_nothing = options->print || strcmp(operands[0], "list") == 0;
        if (strcmp(operands[0], "list") == 0)
                return command_call(&jobs_command, tool, tool->servers, NULL, operands + 1);
        adds = strcmp(operands[0], "add") == 0;
        fits = find_units(operands[1], &units);
        uses_units = strcmp(operands[0], "run") == 0 || strcmp(operands[0], "remove") == 0;
        has_units = uses_units && job_has_units(operands[1]);
        if (adds && !fits)
                return tool_fail(EXIT_USAGE, "the name is too long for a unit: expected up to %d letters",
                                 ESCAPED_BYTES_MAX);
        if (adds && !schedule_parse(operands[2], false, &schedule.calendar))
                return EXIT_USAGE;
        if ((adds || has_units) && !options->print && geteuid() != 0)
                return tool_fail(EXIT_USAGE, "only root can %s a job with a timer", operands[0]);
        if (adds)
                return job_add(tool, operands[1], &units, &schedule, operands + 3);
        code = tool_open(tool);
        if (code)
                return code;
        if (strcmp(operands[0], "pause") == 0)
                return job_pause(tool, operands[1]);
        if (strcmp(operands[0], "resume") == 0)
                return job_resume(tool, operands[1]);
        if (strcmp(operands[0], "forget") == 0)
                return job_forget(tool, operands[1], operands[2]);
        if (strcmp(operands[0], "run") == 0)
                return run_now(tool, operands[1], has_units ? &units : NULL);
        return remove_job(tool, operands[1], has_units ? &units : NULL);
}

static void offer_verbs(struct completion *line)
{
        complete_offer(line, "add", "run a command on one host at each due time");
        complete_offer(line, "run", "run it now");
        complete_offer(line, "pause", "let no host run it");
        complete_offer(line, "resume", "end its pause");
        complete_offer(line, "forget", "drop a host that is gone");
        complete_offer(line, "remove", "delete its timer here, and end its alarm");
        complete_offer(line, "list", "show when and where jobs ran");
}

#define IN(member) VALUE_IN(struct job_options, member)
static const struct command_option option_table[] = {
        OPTION({ "user", VALUE_POINTER, IN(user), .expected = "the name of a user" }, "USER",
               "run COMMAND as USER (default: root)"),
        OPTION({ "until-success", VALUE_FLAG, IN(until_success) },
               .help = "if a run fails, another host tries; three runs at most"),
        OPTION({ "late-after", VALUE_DURATION, IN(late_after_ms), PERIOD_RANGE("3h") }, "TIME",
               "the job is late TIME after a due time (default: 1h)"),
        OPTION({ "ttl", VALUE_DURATION, IN(ttl_ms), TTL_RANGE }, "TIME",
               "the lease of a run (default: a tenth of the time to the next run, from 30s to 5min)", .since = 3),
        OPTION({ "exact-name", VALUE_FLAG, IN(exact_name) },
               .help = "accept a JOB that is easily mistaken for another one"),
        OPTION({ "print", VALUE_FLAG, IN(print) }, .help = "show the files that add would write, change nothing"),
};

const struct command job_command = {
        COMMAND("job", "VERB JOB [WORD...]", 0, INT_MAX, "Add a job with a schedule, run it now, or remove it",
                command_job, .title = "Jobs", .changes = true, .complete = { offer_verbs, complete_jobs }, .name_at = 2,
                .program_at = 4),
        COMMAND_OPTIONS(option_table, struct job_options, 0),
        .about = "job add JOB SCHEDULE -- COMMAND, typed as root on each host, writes a timer.\n"
                 "At each due time, one host runs COMMAND. SCHEDULE is as in a crontab, such as\n"
                 "'30 2 * * *' or @daily. Quote a line for the shell whole. See dlock-jobs(7).\n"
                 "job run JOB runs it now, and reports the result. The next due time stays.\n"
                 "job pause JOB stops its runs and its alarm on all hosts, until job resume JOB.\n"
                 "job forget JOB HOST drops a host that is gone.\n"
                 "job remove JOB deletes the timer of this host, and ends the job's alarm.\n"
                 "job list [JOB] is the same as dlockctl jobs.\n",
        .notes = "--json: job, files. add: also schedule, next_wall_ms. run: also result, status,\n"
                 "host. remove: also removed, stopped. add, pause, resume: also changed, paused.\n",
};
