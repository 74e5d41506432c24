#include "decode.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "base/alloc.h"
#include "base/cleanup.h"

#define AUTO_RESTART "auto-restart"

/* --- a property --- */

/* An item of Socket.Listen has a kind and an address. This prints the address. */
static int print_address(sd_bus_message *reply, FILE *file)
{
        const char *address;
        const int r = libsystemd.sd_bus_message_read(reply, "ss", NULL, &address);

        if (r >= 0)
                (void)fprintf(file, "%s\n", address);
        return r;
}

/* An item of Service.EnvironmentFiles has a path and a flag. This prints the path. */
static int print_path(sd_bus_message *reply, FILE *file)
{
        const char *path;
        const int r = libsystemd.sd_bus_message_read(reply, "sb", &path, NULL);

        if (r >= 0)
                (void)fprintf(file, "%s\n", path);
        return r;
}

/* An item of Conditions has a name, two flags, a value such as a path, and a result. This prints the value. */
static int print_condition(sd_bus_message *reply, FILE *file)
{
        const char *value;
        const int r = libsystemd.sd_bus_message_read(reply, "sbbsi", NULL, NULL, NULL, &value, NULL);

        if (r >= 0)
                (void)fprintf(file, "%s\n", value);
        return r;
}

/* Prints how the last run of a command such as ExecStop= has ended: its exit status, or the number of its signal.
 * Prints 0 for a command that has not run, or that may fail because of its prefix "-". */
static int print_command(sd_bus_message *reply, FILE *file)
{
        int may_fail, status;
        int r = libsystemd.sd_bus_message_skip(reply, "sas"); /* the program and its arguments */

        if (r >= 0)
                r = libsystemd.sd_bus_message_read(reply, "b", &may_fail);
        if (r >= 0)
                r = libsystemd.sd_bus_message_skip(reply, "ttttui"); /* four times, the pid, and the kind of end */
        if (r >= 0)
                r = libsystemd.sd_bus_message_read(reply, "i", &status);
        if (r >= 0)
                (void)fprintf(file, "%d\n", may_fail ? 0 : status);
        return r;
}

static const struct struct_list {
        const char *type, *fields;
        int (*print_item)(sd_bus_message *reply, FILE *file); /* must read or skip all fields */
} struct_lists[] = {
        { .type = "a(ss)", .fields = "ss", .print_item = print_address },
        { .type = "a(sb)", .fields = "sb", .print_item = print_path },
        { .type = "a(sbbsi)", .fields = "sbbsi", .print_item = print_condition },
        { .type = "a(sasbttttuii)", .fields = "sasbttttuii", .print_item = print_command },
};

static int print_structs(sd_bus_message *reply, const struct struct_list *list, FILE *file)
{
        int r = libsystemd.sd_bus_message_enter_container(reply, SD_BUS_TYPE_ARRAY, NULL);

        while (r >= 0) {
                r = libsystemd.sd_bus_message_enter_container(reply, SD_BUS_TYPE_STRUCT, list->fields);
                if (r <= 0)
                        break; /* 0 is the end of the list */
                r = list->print_item(reply, file);
                if (r >= 0)
                        r = libsystemd.sd_bus_message_exit_container(reply);
        }
        return r;
}

/* Returns 0 at the end of a list. */
static int print_string(sd_bus_message *reply, const char *separator, FILE *file)
{
        const char *text;
        const int r = libsystemd.sd_bus_message_read(reply, "s", &text);

        if (r > 0)
                (void)fprintf(file, "%s%s", separator, text);
        return r;
}

static int print_strings(sd_bus_message *reply, FILE *file)
{
        int r = libsystemd.sd_bus_message_enter_container(reply, SD_BUS_TYPE_ARRAY, "s");

        if (r >= 0)
                r = print_string(reply, "", file);
        while (r > 0)
                r = print_string(reply, "\n", file);
        return r;
}

static int print_64_bits(sd_bus_message *reply, FILE *file)
{
        uint64_t number = 0;
        const int r = libsystemd.sd_bus_message_read(reply, "t", &number);

        (void)fprintf(file, "%" PRIu64, number);
        return r;
}

/* Even a signed number is printed as unsigned. */
static int print_32_bits(sd_bus_message *reply, const char *type, FILE *file)
{
        uint32_t number = 0;
        const int r = libsystemd.sd_bus_message_read(reply, type, &number);

        (void)fprintf(file, "%" PRIu32, number);
        return r;
}

int decode_property(sd_bus_message *reply, FILE *file)
{
        const char *type;
        int r = libsystemd.sd_bus_message_peek_type(reply, NULL, &type);

        if (r >= 0)
                r = libsystemd.sd_bus_message_enter_container(reply, SD_BUS_TYPE_VARIANT, type);
        if (r < 0)
                return r;
        for (size_t i = 0; i < ARRAY_SIZE(struct_lists); i++)
                if (strcmp(type, struct_lists[i].type) == 0)
                        return print_structs(reply, &struct_lists[i], file);
        switch (type[0]) {
        case SD_BUS_TYPE_UINT64:
                return print_64_bits(reply, file);
        case SD_BUS_TYPE_UINT32:
        case SD_BUS_TYPE_INT32:
        case SD_BUS_TYPE_BOOLEAN:
                return print_32_bits(reply, type, file);
        case SD_BUS_TYPE_ARRAY:
                return print_strings(reply, file);
        default:
                return print_string(reply, "", file);
        }
}

/* --- a unit in a list --- */

/* The parameters are the unit's ActiveState and SubState. */
static enum unit_phase parse_phase(const char *active, const char *sub)
{
        if (strcmp(active, "inactive") == 0)
                return UNIT_INACTIVE;
        if (strcmp(active, "failed") == 0)
                return UNIT_FAILED;
        if (strcmp(active, "deactivating") == 0)
                return UNIT_STOPPING;
        if (strcmp(active, "activating") != 0)
                return UNIT_ACTIVE;
        return strncmp(sub, AUTO_RESTART, strlen(AUTO_RESTART)) == 0 ? UNIT_RESTARTS : UNIT_STARTING;
}

int decode_unit(sd_bus_message *reply, struct unit *unit, const char **ret_name)
{
        const char *active, *sub, *job;
        int r = libsystemd.sd_bus_message_read(reply, DECODE_UNIT_TYPE, ret_name, NULL, NULL, &active, &sub, NULL, NULL,
                                               &unit->job, &job, NULL);

        if (r <= 0)
                return r < 0 ? r : -EBADMSG;
        unit->phase = parse_phase(active, sub);
        unit->is_start_job = strcmp(job, "start") == 0;
        unit->is_stop_job = strcmp(job, "stop") == 0 || strcmp(job, "restart") == 0;
        return 0;
}

/* --- lists of processes and of jobs --- */

/* A process has its cgroup, its number and its command line. */
#define PROCESS_TYPE "(sus)"
/* A job has its id, its unit, its type and its state, and then the paths of the job and of the unit. */
#define JOB_TYPE "(usssoo)"

int decode_processes(sd_bus_message *reply, void (*each)(const char *command_line, void *data), void *data)
{
        int r = libsystemd.sd_bus_message_enter_container(reply, SD_BUS_TYPE_ARRAY, PROCESS_TYPE);

        while (r > 0) {
                const char *command_line;

                r = libsystemd.sd_bus_message_read(reply, PROCESS_TYPE, NULL, NULL, &command_line);
                if (r > 0)
                        each(command_line, data);
        }
        return r;
}

int decode_jobs(sd_bus_message *reply, struct systemd_jobs *jobs)
{
        int r = libsystemd.sd_bus_message_enter_container(reply, SD_BUS_TYPE_ARRAY, JOB_TYPE);

        while (r > 0) {
                struct systemd_job job = {};
                const char *unit, *type, *state;

                r = libsystemd.sd_bus_message_read(reply, JOB_TYPE, &job.id, &unit, &type, &state, NULL, NULL);
                if (r <= 0)
                        break; /* 0 is the end of the list */
                (void)snprintf(job.unit, sizeof(job.unit), "%s", unit);
                job.is_stop = strcmp(type, "stop") == 0;
                job.is_running = strcmp(state, "running") == 0;
                jobs->all = alloc_resized(jobs->all, jobs->count + 1, sizeof(job));
                jobs->all[jobs->count++] = job;
        }
        return r;
}

/* --- a signal --- */

/* Each points into the signal, or is NULL if the signal lacks that property. */
struct signal_texts {
        const char *result, *active, *sub;
};

/* Stores the value of the named property if it is of interest, and skips it otherwise. */
static void read_change(sd_bus_message *signal, const char *name, struct unit_signals *signals,
                        struct signal_texts *texts)
{
        const struct {
                const char *name, *type;
                void *value;
        } wanted[] = {
                { "Result", "s", &texts->result },
                { "ActiveState", "s", &texts->active },
                { "SubState", "s", &texts->sub },
                { "Job", "(uo)", &signals->job },
                { "ExecMainCode", "i", &signals->code },
                { "ExecMainStatus", "i", &signals->status },
                { "ActiveEnterTimestampMonotonic", "t", &signals->active_us },
                { "StateChangeTimestampMonotonic", "t", &signals->changed_us },
        };

        /* Only the type "(uo)" uses the final NULL, which discards the path of the job. */
        for (size_t i = 0; i < ARRAY_SIZE(wanted); i++)
                if (strcmp(name, wanted[i].name) == 0)
                        (void)libsystemd.sd_bus_message_read(signal, "v", wanted[i].type, wanted[i].value, NULL);
        /* This does nothing if the value was read. */
        (void)libsystemd.sd_bus_message_skip(signal, "v");
}

void decode_changes(sd_bus_message *signal, struct unit_signals *signals)
{
        struct signal_texts texts = { 0 };
        int r = libsystemd.sd_bus_message_skip(signal, "s"); /* the name of the interface */

        if (r >= 0)
                r = libsystemd.sd_bus_message_enter_container(signal, SD_BUS_TYPE_ARRAY, "{sv}");
        while (r >= 0) {
                const char *name;

                if (libsystemd.sd_bus_message_enter_container(signal, SD_BUS_TYPE_DICT_ENTRY, "sv") <= 0)
                        break;
                if (libsystemd.sd_bus_message_read(signal, "s", &name) <= 0)
                        break;
                read_change(signal, name, signals, &texts);
                r = libsystemd.sd_bus_message_exit_container(signal);
        }
        /* For each change of a service, systemd first sends a signal with its result, and then one with its state. */
        if (texts.result)
                (void)snprintf(signals->result, sizeof(signals->result), "%s", texts.result);
        if (texts.active && texts.sub)
                unit_note_phase(signals, parse_phase(texts.active, texts.sub));
}
