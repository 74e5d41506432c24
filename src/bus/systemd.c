/* systemd.c - the D-Bus calls behind systemd.h. The first call opens the connection, and each call has a time limit. */
#include "systemd.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "base/alloc.h"
#include "bus.h"

#define ROOT "/org/freedesktop/systemd1"
#define MANAGER BUS_SYSTEMD ".Manager"
#define PROPERTIES "org.freedesktop.DBus.Properties"
#define AUTO_RESTART "auto-restart"
#define MEANWHILE_US 50000

struct followed_unit {
        struct followed_unit *next;
        char name[UNIT_NAME_BYTES];
        struct unit_signals signals;
};

static void free_message(sd_bus_message **message)
{
        if (*message)
                (void)libsystemd.sd_bus_message_unref(*message);
}
#define _cleanup_message_ _cleanup_(free_message)

void systemd_done(struct systemd *systemd)
{
        if (systemd->bus)
                systemd->bus = libsystemd.sd_bus_close_unref(systemd->bus);
        while (systemd->followed) {
                struct followed_unit *next = systemd->followed->next;

                free(systemd->followed);
                systemd->followed = next;
        }
}

void systemd_retry(struct systemd *systemd)
{
        /* A slow systemd still sends its signals, and a new connection would miss them. */
        if (systemd->error && !(systemd->followed && systemd->error == -ETIMEDOUT))
                systemd_done(systemd);
        systemd->error = 0;
}

/* Returns the deadline for a wait that begins now. */
static uint64_t find_end_us(const struct systemd *systemd, uint64_t now_us)
{
        uint64_t end_us = now_us + systemd->patience_ms * UINT64_C(1000);

        return systemd->end_us != 0 ? MIN(end_us, systemd->end_us) : end_us;
}

/* Creates the message for a call, and first connects to the bus if necessary. The caller appends the arguments, and
 * sends the message with send_call. If unit is NULL, the call goes to systemd's manager object. Returns the sticky
 * error if there is one. */
static int new_call(struct systemd *systemd, const char *unit, const char *method, sd_bus_message **ret_call)
{
        _cleanup_free_ char *path = NULL;
        int r = systemd->error;

        /* If the bus was restarted, the old connection is closed. Drop it, and open a new one. */
        if (r == 0 && systemd->bus && libsystemd.sd_bus_is_open(systemd->bus) <= 0)
                systemd_done(systemd);
        if (r == 0 && !systemd->bus)
                r = bus_open(false, systemd->meanwhile ? BUS_NO_WAIT : find_end_us(systemd, bus_now_us()),
                             &systemd->bus);
        if (r >= 0 && unit)
                r = libsystemd.sd_bus_path_encode(ROOT "/unit", unit, &path);
        if (r < 0)
                return r;
        return libsystemd.sd_bus_message_new_method_call(systemd->bus, ret_call, BUS_SYSTEMD, unit ? path : ROOT,
                                                         strcmp(method, "Get") == 0 ? PROPERTIES : MANAGER, method);
}

static int keep_reply(sd_bus_message *reply, void *data, _unused_ sd_bus_error *error)
{
        *(sd_bus_message **)data = libsystemd.sd_bus_message_ref(reply);
        return 1;
}

/* Takes one step of the wait for a reply. It runs systemd->meanwhile if that is due. Then it handles a message from the
 * bus, or sleeps until one arrives or the function is due again. */
static int work_or_wait(struct systemd *systemd)
{
        uint64_t now_us = bus_now_us();

        if (now_us >= systemd->meanwhile_us) {
                if (systemd->meanwhile_us != 0 && !systemd->meanwhile(systemd->data))
                        return -ECANCELED;
                now_us = bus_now_us();
                systemd->meanwhile_us = now_us + MEANWHILE_US;
        }

        const int r = libsystemd.sd_bus_process(systemd->bus, NULL);

        return r == 0 ? libsystemd.sd_bus_wait(systemd->bus, systemd->meanwhile_us - now_us) : r;
}

/* Works like sd_bus_call, but runs systemd->meanwhile. */
static int call_and_work(struct systemd *systemd, sd_bus_message *call, uint64_t end_us, sd_bus_message **ret_reply)
{
        _cleanup_message_ sd_bus_message *reply = NULL;
        sd_bus_slot *slot = NULL;
        int r = libsystemd.sd_bus_call_async(systemd->bus, &slot, call, keep_reply, (void *)&reply, UINT64_MAX);

        while (r >= 0 && !reply)
                r = bus_now_us() < end_us ? work_or_wait(systemd) : -ETIMEDOUT;
        (void)libsystemd.sd_bus_slot_unref(slot);
        if (r >= 0)
                r = -libsystemd.sd_bus_message_get_errno(reply);
        if (r >= 0 && ret_reply)
                *ret_reply = TAKE_POINTER(reply);
        return r;
}

/* Sends a message from new_call, and waits for the reply. ret_reply may be NULL. */
static int send_call(struct systemd *systemd, sd_bus_message *call, sd_bus_message **ret_reply)
{
        uint64_t now_us = bus_now_us(), end_us = find_end_us(systemd, now_us);

        if (now_us >= end_us)
                return -ETIMEDOUT;
        if (systemd->meanwhile)
                return call_and_work(systemd, call, end_us, ret_reply);
        return libsystemd.sd_bus_call(systemd->bus, call, end_us - now_us, NULL, ret_reply);
}

/* --- signals --- */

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

/* Handles a PropertiesChanged signal. For each change of a service, systemd first sends a signal with its result, and
 * then one with its state. */
static int on_properties_changed(sd_bus_message *signal, void *data, _unused_ sd_bus_error *error)
{
        struct unit_signals *signals = &((struct followed_unit *)data)->signals;
        const char *property, *result = NULL, *active = NULL, *sub = NULL;
        const struct {
                const char *name, *type;
                void *value;
        } wanted[] = {
                { "Result", "s", &result },
                { "ActiveState", "s", &active },
                { "SubState", "s", &sub },
                { "Job", "(uo)", &signals->job },
                { "ExecMainCode", "i", &signals->code },
                { "ExecMainStatus", "i", &signals->status },
                { "ActiveEnterTimestampMonotonic", "t", &signals->active_us },
                { "StateChangeTimestampMonotonic", "t", &signals->changed_us },
        };
        int r = libsystemd.sd_bus_message_skip(signal, "s");

        if (r >= 0)
                r = libsystemd.sd_bus_message_enter_container(signal, 'a', "{sv}");
        while (r >= 0 && libsystemd.sd_bus_message_enter_container(signal, 'e', "sv") > 0 &&
               libsystemd.sd_bus_message_read(signal, "s", &property) > 0) {
                /* Only the type "(uo)" uses the final NULL, which discards the path of the job. */
                for (size_t i = 0; i < ARRAY_SIZE(wanted); i++)
                        if (strcmp(property, wanted[i].name) == 0)
                                (void)libsystemd.sd_bus_message_read(signal, "v", wanted[i].type, wanted[i].value,
                                                                     NULL);
                /* This skips the value, unless it was read. */
                (void)libsystemd.sd_bus_message_skip(signal, "v");
                r = libsystemd.sd_bus_message_exit_container(signal);
        }
        if (result)
                (void)snprintf(signals->result, sizeof(signals->result), "%s", result);
        if (active && sub)
                unit_note_phase(signals, parse_phase(active, sub));
        return 0;
}

/* If a signal arrives while sd_bus_call waits for an answer, libsystemd queues the signal and does not handle it. So
 * the queue must be emptied here before anybody waits for the descriptor. */
int systemd_take_signals(struct systemd *systemd)
{
        if (!systemd->followed)
                return -1;
        while (libsystemd.sd_bus_process(systemd->bus, NULL) > 0) {
        }
        return libsystemd.sd_bus_get_fd(systemd->bus);
}

/* Begins to receive the signals of a unit. systemd refuses a second Subscribe on the same connection, which does no
 * harm. */
static int subscribe(struct systemd *systemd, const char *name)
{
        _cleanup_message_ sd_bus_message *call = NULL;
        _cleanup_free_ char *path = NULL;
        int r = new_call(systemd, NULL, "Subscribe", &call);

        if (r >= 0)
                r = libsystemd.sd_bus_path_encode(ROOT "/unit", name, &path);
        if (r < 0)
                return r;

        struct followed_unit *unit = alloc_zeroed(1, sizeof(*unit));

        (void)snprintf(unit->name, sizeof(unit->name), "%s", name);
        /* If the unit runs already, its first signal is that of its end. */
        unit->signals.phase = UNIT_ACTIVE;
        unit->next = systemd->followed;
        systemd->followed = unit;
        r = libsystemd.sd_bus_match_signal_async(systemd->bus, NULL, BUS_SYSTEMD, path, NULL, "PropertiesChanged",
                                                 on_properties_changed, NULL, unit);
        return r >= 0 && send_call(systemd, call, NULL) == -ETIMEDOUT ? -ETIMEDOUT : r;
}

struct unit_end systemd_follow(struct systemd *systemd, const char *unit)
{
        (void)systemd_take_signals(systemd);
        for (const struct followed_unit *followed = systemd->followed; followed; followed = followed->next)
                if (strcmp(followed->name, unit) == 0)
                        return followed->signals.last;

        const int r = subscribe(systemd, unit);

        if (r < 0)
                systemd->error = r;
        return (struct unit_end){ 0 };
}

/* --- reading the state of units --- */

/* Prints one text from each struct in a list. The parameters "before" and "after" are the D-Bus types of the fields
 * around that text. For example, "sbb" and "i" select the fourth field of the struct (sbbsi). */
static int print_structs(sd_bus_message *reply, const char *before, const char *after, FILE *file)
{
        const char *text;
        char members[32];
        int r = libsystemd.sd_bus_message_enter_container(reply, 'a', NULL);

        (void)snprintf(members, sizeof(members), "%ss%s", before, after);
        while (r >= 0 && (r = libsystemd.sd_bus_message_enter_container(reply, 'r', members)) > 0) {
                if ((r = libsystemd.sd_bus_message_skip(reply, before)) < 0 ||
                    (r = libsystemd.sd_bus_message_read(reply, "s", &text)) < 0 ||
                    (r = libsystemd.sd_bus_message_skip(reply, after)) < 0)
                        return r;
                (void)fprintf(file, "%s\n", text);
                r = libsystemd.sd_bus_message_exit_container(reply);
        }
        return r;
}

/* Prints how the last run of each command in a list has ended: its exit status, or the number of its signal. Prints 0
 * for a command that has not run, or that may fail because of its prefix "-". */
static int print_commands(sd_bus_message *reply, FILE *file)
{
        int may_fail, status, r = libsystemd.sd_bus_message_enter_container(reply, 'a', NULL);

        while (r >= 0 && (r = libsystemd.sd_bus_message_enter_container(reply, 'r', "sasbttttuii")) > 0) {
                if ((r = libsystemd.sd_bus_message_skip(reply, "sas")) < 0 ||
                    (r = libsystemd.sd_bus_message_read(reply, "bttttuii", &may_fail, NULL, NULL, NULL, NULL, NULL,
                                                        NULL, &status)) < 0)
                        return r;
                (void)fprintf(file, "%d\n", may_fail ? 0 : status);
                r = libsystemd.sd_bus_message_exit_container(reply);
        }
        return r;
}

/* Prints a property in the form that systemd_get returns. The parameter type is the property's D-Bus type. The three
 * lists of structs are Socket.Listen, Conditions, and a list of commands, in this order. The types t, u, i and b are
 * printed as numbers. Any other type is read as a string, or as a list of strings. */
static int print_value(sd_bus_message *reply, const char *type, FILE *file)
{
        const char *text;
        uint64_t large = 0;
        uint32_t small = 0;
        int r = 0;

        if (strcmp(type, "a(ss)") == 0)
                return print_structs(reply, "s", "", file);
        if (strcmp(type, "a(sbbsi)") == 0)
                return print_structs(reply, "sbb", "i", file);
        if (strcmp(type, "a(sasbttttuii)") == 0)
                return print_commands(reply, file);
        if (strchr("tuib", *type)) {
                r = libsystemd.sd_bus_message_read(reply, type, *type == 't' ? (void *)&large : &small);
                (void)fprintf(file, "%" PRIu64, *type == 't' ? large : small);
                return r;
        }
        /* A single string is read like a list with one item. */
        if (*type == 'a')
                r = libsystemd.sd_bus_message_enter_container(reply, 'a', "s");
        for (size_t i = 0; r >= 0 && (*type == 'a' || i == 0); i++) {
                r = libsystemd.sd_bus_message_read(reply, "s", &text);
                if (r <= 0)
                        break;
                (void)fprintf(file, "%s%s", i > 0 ? "\n" : "", text);
        }
        return r;
}

char *systemd_get(struct systemd *systemd, const char *unit, const char *property)
{
        _cleanup_message_ sd_bus_message *call = NULL, *reply = NULL;
        const char *dot = strchr(property, '.'), *type;
        char *text = NULL, interface[64] = BUS_SYSTEMD ".Unit";
        FILE *file = open_memstream(&text, &(size_t){ 0 });
        int r = file ? new_call(systemd, unit, "Get", &call) : -ENOMEM;

        if (dot)
                (void)snprintf(interface, sizeof(interface), BUS_SYSTEMD ".%.*s", (int)(dot - property), property);
        if (r >= 0)
                r = libsystemd.sd_bus_message_append(call, "ss", interface, dot ? dot + 1 : property);
        if (r >= 0)
                r = send_call(systemd, call, &reply);
        if (r >= 0)
                r = libsystemd.sd_bus_message_peek_type(reply, NULL, &type);
        if (r >= 0)
                r = libsystemd.sd_bus_message_enter_container(reply, 'v', type);
        if (r >= 0)
                r = print_value(reply, type, file);
        if (file && fclose(file) != 0)
                r = -ENOMEM;
        if (r >= 0)
                return text;
        systemd->error = r;
        free(text);
        return alloc_text("", 0);
}

/* Reads the next unit from the reply to ListUnitsByNames or ListUnitsByPatterns. It does not set unit->name. *ret_name
 * points into the reply, and ret_name may be NULL. Returns -EBADMSG at the end of the list. */
static int read_unit(sd_bus_message *reply, struct unit *unit, const char **ret_name)
{
        const char *active, *sub, *job;
        int r = libsystemd.sd_bus_message_read(reply, "(ssssssouso)", ret_name, NULL, NULL, &active, &sub, NULL, NULL,
                                               &unit->job, &job, NULL);

        if (r <= 0)
                return r < 0 ? r : -EBADMSG;
        unit->phase = parse_phase(active, sub);
        unit->is_start_job = strcmp(job, "start") == 0;
        unit->is_stop_job = strcmp(job, "stop") == 0 || strcmp(job, "restart") == 0;
        return 0;
}

void systemd_get_units(struct systemd *systemd, struct unit *units, size_t count)
{
        _cleanup_message_ sd_bus_message *call = NULL, *reply = NULL;
        int r = new_call(systemd, NULL, "ListUnitsByNames", &call);

        /* Handle the queued signals here too. On a host where the service does not run, nothing else reads them, so
         * they would pile up. */
        (void)systemd_take_signals(systemd);
        if (r >= 0)
                r = libsystemd.sd_bus_message_open_container(call, 'a', "s");
        for (size_t i = 0; r >= 0 && i < count; i++)
                r = libsystemd.sd_bus_message_append(call, "s", units[i].name);
        if (r >= 0)
                r = libsystemd.sd_bus_message_close_container(call);
        if (r >= 0)
                r = send_call(systemd, call, &reply);
        if (r >= 0)
                r = libsystemd.sd_bus_message_enter_container(reply, 'a', "(ssssssouso)");
        for (size_t i = 0; r >= 0 && i < count; i++)
                r = read_unit(reply, &units[i], NULL);
        if (r < 0)
                systemd->error = r;
}

size_t systemd_list_units(struct systemd *systemd, const char *pattern, struct unit **ret_units)
{
        _cleanup_message_ sd_bus_message *call = NULL, *reply = NULL;
        int r = new_call(systemd, NULL, "ListUnitsByPatterns", &call);
        struct unit *units = NULL, unit;
        size_t count = 0, capacity = 0;
        const char *name;

        if (r >= 0)
                r = libsystemd.sd_bus_message_append(call, "asas", 2, "loaded", "bad-setting", 1, pattern);
        if (r >= 0)
                r = send_call(systemd, call, &reply);
        if (r >= 0)
                r = libsystemd.sd_bus_message_enter_container(reply, 'a', "(ssssssouso)");
        while (r >= 0 && read_unit(reply, &unit, &name) == 0) {
                (void)snprintf(unit.name, sizeof(unit.name), "%s", name);
                ARRAY_RESERVE(units, capacity, count + 1);
                units[count++] = unit;
        }
        if (r < 0)
                systemd->error = r;
        *ret_units = units;
        return count;
}

/* --- actions --- */

/* Sends a command to systemd. The command's arguments are "unit" and, unless it is NULL, "mode" (see --job-mode in
 * systemctl(1)). If unit is NULL, the only argument is "job", the id of a systemd job.
 *
 * It is an error if the command cannot be built, or if the answer does not come in time. A refusal by systemd is no
 * error: the caller notices it when it next reads the state of the unit. */
static void call_manager(struct systemd *systemd, const char *method, const char *unit, const char *mode, uint32_t job)
{
        _cleanup_message_ sd_bus_message *call = NULL;
        int r = new_call(systemd, NULL, method, &call);

        if (r >= 0 && unit)
                r = libsystemd.sd_bus_message_append(call, mode ? "ss" : "s", unit, mode);
        else if (r >= 0)
                r = libsystemd.sd_bus_message_append(call, "u", job);
        if (r >= 0 && send_call(systemd, call, NULL) == -ETIMEDOUT)
                r = -ETIMEDOUT;
        if (r < 0)
                systemd->error = r;
}

void systemd_start(struct systemd *systemd, const char *unit)
{
        call_manager(systemd, "StartUnit", unit, "fail", 0);
}

void systemd_stop(struct systemd *systemd, const char *unit)
{
        call_manager(systemd, "StopUnit", unit, "replace", 0);
}

void systemd_stop_now(struct systemd *systemd, const char *unit)
{
        call_manager(systemd, "StopUnit", unit, "ignore-dependencies", 0);
}

void systemd_restart(struct systemd *systemd, const char *unit)
{
        call_manager(systemd, "RestartUnit", unit, "fail", 0);
}

void systemd_reset_failed(struct systemd *systemd, const char *unit)
{
        call_manager(systemd, "ResetFailedUnit", unit, NULL, 0);
}

void systemd_cancel(struct systemd *systemd, uint32_t job)
{
        call_manager(systemd, "CancelJob", NULL, NULL, job);
}
