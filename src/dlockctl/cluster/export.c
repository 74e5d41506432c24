/* export.c - dlockctl export: prints the services, jobs and alarms of this host as a script that sets up another host.
 *
 * The script repeats what a person would type there: "service add" for each service, one "job apply" with the file of
 * "job export", and "alarm add". Each of these can be repeated, and so can the script. The services come first, because
 * jobs may need them. The alarms come last, so that a missing mail server keeps no work from the new host.
 *
 * The command first reads everything, and prints only then. So a failure leaves no half of a script in a pipe.
 * Each "note" names something that stays behind. It goes to standard error, and into the comments of the script. */
#include <errno.h>
#include <glob.h>
#include <string.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/os/file.h"
#include "base/text.h"
#include "cluster.h"
#include "dlockctl/needs.h"
#include "dlockctl/alarm/alarm.h"
#include "dlockctl/jobs/export/export.h"
#include "dlockctl/service/added_options.h"
#include "export_script.h"

struct options {
        struct job_shares shares;
};

/* One "service add" or "alarm add". */
struct step {
        const char *name;
        const char *arguments; /* of dlockctl, quoted for a shell */
};

struct steps {
        struct step *all;
        size_t count, capacity;
};

static void steps_append(struct steps *steps, const char *name, const char *arguments)
{
        ARRAY_RESERVE(steps->all, steps->capacity, steps->count + 1);
        steps->all[steps->count++] = (struct step){ .name = phrase("%s", name), .arguments = arguments };
}

static void steps_done(struct steps *steps)
{
        free(steps->all);
}

/* --- services --- */

/* Names the unit's file and drop-ins that an administrator has written. */
static void note_files_of_unit(const char *unit, struct export_notes *notes)
{
        const char *path = phrase(SERVICES_UNITS "/%s", unit);
        _cleanup_(globfree) glob_t drop_ins = {};

        if (file_may_exist(path))
                export_notes_add_file(notes, path);

        /* The name of a unit may have a backslash, but no other character that glob(3) knows. */
        (void)glob(phrase("%s.d/*.conf", path), GLOB_NOESCAPE, nullptr, &drop_ins);
        for (size_t i = 0; i < drop_ins.gl_pathc; i++)
                if (strcmp(basename(drop_ins.gl_pathv[i]), GROUP_DROP_IN) != 0)
                        export_notes_add_file(notes, drop_ins.gl_pathv[i]);
}

static void note_units_of_service(const char *name, struct export_notes *notes)
{
        struct drop_ins group = { .count = 0 };
        struct setup setup;
        char *units = "";

        if (!setup_derive_names(&setup, name))
                return;

        drop_ins_find_gated(&group, &setup);
        for (size_t i = 0; i < group.count; i++)
                phrase_join(&units, ", ", group.units[i]);
        if (group.count > 0)
                export_notes_add(notes, "the service %s needs these units on the new host: %s", name, units);

        for (size_t i = 0; i < group.count; i++)
                note_files_of_unit(group.units[i], notes);
        for (enum part part = PART_HOLD; part < PARTS; part++)
                note_files_of_unit(setup.units[part], notes);
}

static void add_service(const char *name, struct steps *steps, struct export_notes *notes)
{
        struct added_options options;

        if (!added_options_read(name, &options)) {
                export_notes_add(notes, "the service %s is left out: it was set up by hand, and not by service add",
                                 name);
                return;
        }
        if (options.prefer)
                export_notes_add(notes, "--prefer of the service %s stays here, because it chooses this host", name);
        options.prefer = false;
        note_units_of_service(name, notes);

        steps_append(steps, name,
                     phrase("service add %s%s", export_script_quote(name),
                            added_options_format(&options, export_script_quote)));
}

/* "dlockctl leave" and "systemctl disable" keep the drop-ins. */
static void note_disabled_services(const struct services *services, struct export_notes *notes)
{
        struct drop_ins holds = { .count = 0 };

        drop_ins_find(&holds, HOLD_UNIT_PREFIX "*.service", SERVICE_HEAD);
        for (size_t i = 0; i < holds.count; i++) {
                const char *unit = text_after(holds.units[i], HOLD_UNIT_PREFIX);
                struct setup setup;

                if (setup_derive_names(&setup, unit) && !services_is_enabled(services, setup.name))
                        export_notes_add(notes, "the service %s is left out: it is disabled on this host", setup.name);
        }
}

static struct steps read_services(struct tool *tool, struct export_notes *notes)
{
        _cleanup_view_ struct view view = { .services = services_new(SERVICES_UNITS) };
        struct steps steps = {};

        tool_require(view_fetch(tool, &view));
        for (size_t i = 0; i < view.services->count; i++)
                if (services_is_enabled(view.services, view.services->all[i].name))
                        add_service(view.services->all[i].name, &steps, notes);
        note_disabled_services(view.services, notes);

        return steps;
}

/* --- jobs --- */

static void note_job(const struct job_setup *job, struct export_notes *notes)
{
        const char *name = job->table ?: job->name;

        if (job->only_host)
                export_notes_add(notes,
                                 "the %s %s stays here, because no other host has it. "
                                 "If the new host may run it too, repeat the export with --share %s",
                                 job->table ? "table" : "job", name, words_quote(name));
        else if (strcmp(job->user, "root") != 0)
                export_notes_add(notes, "the jobs need the user %s on the new host", job->user);
}

static struct exported_jobs read_jobs(struct tool *tool, struct export_notes *notes)
{
        const struct options *options = tool->options;
        const struct exported_jobs jobs = exported_jobs_read(tool, &options->shares, notes);

        if (jobs.is_unconfirmed)
                tool_die(EXIT_UNKNOWN, "nothing was exported, because only the cluster knows the hosts of each job");
        /* The table that was applied last counts for all hosts (ADD-ONS.md L73). */
        if (jobs.is_outdated)
                tool_die(EXIT_NO,
                         "nothing was exported, because the script would roll a table back on all hosts: "
                         "apply its newest file here, or export on another host");

        for (size_t i = 0; i < jobs.count; i++)
                note_job(&jobs.all[i], notes);
        return jobs;
}

/* A job with a --server of its own may belong to another cluster. */
static bool has_edition(const struct job_setup *job)
{
        return job->table && !job->only_host && !job->options.servers;
}

/* Returns the cluster's edition for each job. The caller frees the array. */
static uint64_t *read_editions(const struct tool *tool, const struct exported_jobs *jobs)
{
        uint64_t *editions = alloc_zeroed(jobs->count + 1, sizeof(*editions));

        for (size_t i = 0; i < jobs->count; i++) {
                struct needs_list list;

                if (!has_edition(&jobs->all[i]))
                        continue;
                if (!needs_ask(tool->dlock, jobs->all[i].name, NEEDS_CONSISTENT, /* timeout_ms= */ 0, &list))
                        tool_die(EXIT_UNKNOWN, "nothing was exported, because the cluster has not answered");
                editions[i] = list.edition;
        }
        return editions;
}

/* --- alarms --- */

/* Returns the addresses of the alarm, each quoted and with a space before it. */
static const char *read_addresses(const char *program)
{
        const char *path = alarm_config_path(ALARM_DESTINATIONS, program);
        _cleanup_free_ char *text = nullptr;
        const int r = file_read_text(path, &text);
        char *words = "";

        if (r < 0)
                tool_die(EXIT_USAGE, "cannot read %s: %s; repeat dlockctl alarm add %s", path, strerror(-r), program);

        for (char *rest = text; rest;) {
                const char *address = strsep(&rest, " \t\n");

                if (address[0] != '\0')
                        phrase_add(&words, " %s", export_script_quote(address));
        }
        return words;
}

static void add_alarm(const char *program, struct steps *steps, struct export_notes *notes)
{
        switch (alarm_find_kind(program)) {
        case ALARM_TO_ADDRESSES:
                steps_append(steps, program, phrase("alarm add %s --%s", program, read_addresses(program)));
                break;
        case ALARM_TO_URL:
                export_notes_add(notes,
                                 "the alarm %s is left out, because its URL is a secret. Type on the new host: "
                                 "dlockctl alarm add %s",
                                 program, program);
                break;
        case ALARM_OWN_PROGRAM:
                export_notes_add(notes,
                                 "the alarm %s is left out, because it is your own program: copy %s, and enable %s",
                                 program, alarm_config_path(ALARM_PROGRAMS, program), ALARM_TIMER);
                if (file_may_exist(alarm_config_path(ALARM_DESTINATIONS, program)))
                        export_notes_add_file(notes, alarm_config_path(ALARM_DESTINATIONS, program));
                break;
        }
}

static struct steps read_alarms(struct export_notes *notes)
{
        _cleanup_free_ const char **programs = nullptr;
        const int count = alarm_list_programs(&programs);
        struct steps steps = {};

        if (count < 0)
                tool_exit(EXIT_USAGE);
        for (int i = 0; i < count; i++)
                if (!default_alarm_is(programs[i]))
                        add_alarm(programs[i], &steps, notes);

        return steps;
}

/* --- the output --- */

struct export {
        const uint64_t *editions; /* one for each job */
        const char *cluster;      /* its id */
        const struct steps *services, *alarms;
        const struct exported_jobs *jobs;
        const struct export_notes *notes;
};

static void put_steps(FILE *script, const char *noun, const struct steps *steps)
{
        for (size_t i = 0; i < steps->count; i++)
                export_script_put_step(script, phrase("the %s %s", noun, steps->all[i].name), steps->all[i].arguments);
}

static void put_jobs(FILE *script, const struct exported_jobs *jobs)
{
        if (jobs->count == 0)
                return;

        export_script_begin_jobs(script);
        for (size_t i = 0; i < jobs->count; i++)
                export_script_put_lines(script, exported_jobs_format(jobs, i));
        export_script_end_jobs(script);
}

static void put_editions(FILE *script, const struct export *export)
{
        for (size_t i = 0; i < export->jobs->count; i++)
                if (has_edition(&export->jobs->all[i]))
                        export_script_put_edition(script, export->jobs->all[i].name, export->editions[i]);
}

static void put_script(FILE *script, const struct export *export)
{
        export_script_put_title(script, host_own_name());
        for (size_t i = 0; i < export->notes->count; i++)
                export_script_put_note(script, export->notes->all[i]);

        export_script_begin_steps(script, export->cluster);
        put_editions(script, export);
        put_steps(script, "service", export->services);
        put_jobs(script, export->jobs);
        put_steps(script, "alarm", export->alarms);
        /* The new host has the default alarm by itself, so only its absence needs a step. */
        if (default_alarm_is_turned_off())
                export_script_put_step(script, "the default alarm", "alarm remove " ALARM_DEFAULT);
        export_script_end_steps(script);
}

static struct json_object *list_names(const struct steps *steps)
{
        struct json_object *names = json_object_new_array();

        for (size_t i = 0; i < steps->count; i++)
                (void)json_object_array_add(names, json_object_new_string(steps->all[i].name));
        return names;
}

static struct json_object *list_shared_jobs(const struct exported_jobs *jobs)
{
        struct json_object *names = json_object_new_array();

        for (size_t i = 0; i < jobs->count; i++)
                if (!jobs->all[i].only_host)
                        (void)json_object_array_add(names, json_object_new_string(jobs->all[i].name));
        return names;
}

static struct json_object *list_notes(const struct export_notes *notes)
{
        struct json_object *texts = json_object_new_array();

        for (size_t i = 0; i < notes->count; i++)
                (void)json_object_array_add(texts, json_object_new_string(notes->all[i]));
        return texts;
}

static void print_json(const struct export *export)
{
        _cleanup_free_ char *text = nullptr;
        size_t size;
        FILE *script = open_memstream(&text, &size);

        if (script)
                put_script(script, export);
        if (!script || fclose(script) != 0)
                tool_die(EXIT_USAGE, "cannot write the script: %s", strerror(errno));

        tool_put_json(JSON_OBJECT(JSON_STRING("host", host_own_name()), JSON_STRING("cluster", export->cluster),
                                  { "services", list_names(export->services) },
                                  { "jobs", list_shared_jobs(export->jobs) }, { "alarms", list_names(export->alarms) },
                                  { "notes", list_notes(export->notes) }, JSON_STRING("script", text)));
}

/* --- the command --- */

static const char *read_cluster_id(struct tool *tool)
{
        struct dlock_answer answer;

        tool_require(tool_open(tool));
        if (dlock_status(tool->dlock, &answer) < 0)
                tool_exit(tool_call_failed(tool));
        tool_require(tool_outcome(&answer));
        if (answer.status->cluster[0] == '\0')
                tool_die(EXIT_UNKNOWN, "nothing was exported, because the node has not joined a cluster yet");

        return phrase("%s", answer.status->cluster);
}

static int command_export(struct tool *tool, _unused_ char **operands)
{
        if (geteuid() != 0)
                tool_die(EXIT_USAGE, "only root can export a host, because commands and variables may have passwords");

        const char *cluster = read_cluster_id(tool);
        _cleanup_(export_notes_done) struct export_notes notes = {};
        _cleanup_(steps_done) struct steps services = read_services(tool, &notes);
        _cleanup_(exported_jobs_done) struct exported_jobs jobs = read_jobs(tool, &notes);
        _cleanup_free_ uint64_t *editions = read_editions(tool, &jobs);
        _cleanup_(steps_done) struct steps alarms = read_alarms(&notes);
        const struct export export = { .editions = editions,
                                       .cluster = cluster,
                                       .services = &services,
                                       .alarms = &alarms,
                                       .jobs = &jobs,
                                       .notes = &notes };

        if (tool->json)
                print_json(&export);
        else
                put_script(stdout, &export);

        return jobs.lacks_some ? EXIT_NO : EXIT_YES;
}

static bool parse_share(const char *text, void *target)
{
        struct options *options = target;

        return job_shares_add(&options->shares, text);
}

static const struct command_option option_table[] = {
        { .value = { .name = "share", .parse = parse_share, .expected = JOB_SHARES_EXPECTED },
          .word = "NAME",
          .help = "the new host gets this job or table, although only this host has it; '*' means all",
          .complete = complete_jobs },
};

const struct command export_command = {
        .name = "export",
        .operands = "",
        .summary = "Print a script that sets up a host like this one",
        .run = command_export,
        COMMAND_OPTIONS(option_table, struct options, .shares.count = 0),
        .about = "As root: prints the services, jobs and alarms of this host as a shell script.\n"
                 "Run that as root on a host that has joined the cluster. It stops at the first\n"
                 "step that fails, and can be repeated. Its comments name what it cannot carry,\n"
                 "such as packages, units, /etc/fstab and secret URLs. A job or table that no\n"
                 "other host has stays here. See SET UP A NEW HOST in dlock-operations(7).\n",
        .notes = "Exits with 1 if a job cannot be exported, or if a table of this host is\n"
                 "outdated.\n"
                 "\n"
                 "--json: host, cluster, services, jobs, alarms, notes, script.\n",
};
