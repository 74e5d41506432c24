/* systemd.c - the D-Bus calls behind systemd.h. The first call opens the connection, and each call has a time limit.
 *
 * A call is made by new_call(), gets its arguments, and is sent by send_call(). decode.h reads the reply. The static
 * functions return -errno, which ends up in systemd->error. */
#include "systemd.h"

#include <assert.h>
#include <errno.h>
#include <string.h>

#include "base/alloc.h"
#include "bus.h"
#include "decode.h"

#define ROOT "/org/freedesktop/systemd1"
#define MANAGER BUS_SYSTEMD ".Manager"
#define PROPERTIES "org.freedesktop.DBus.Properties"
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
        const bool must_keep_connection = systemd->followed && systemd->error == -ETIMEDOUT;

        if (systemd->error && !must_keep_connection)
                systemd_done(systemd);
        systemd->error = 0;
}

/* Returns the deadline for a wait that begins now. */
static uint64_t find_end_us(const struct systemd *systemd, uint64_t now_us)
{
        uint64_t end_us = now_us + systemd->patience_ms * UINT64_C(1000);

        return systemd->end_us != 0 ? MIN(end_us, systemd->end_us) : end_us;
}

static void empty_queue(sd_bus *bus)
{
        while (libsystemd.sd_bus_process(bus, nullptr) > 0) {
        }
}

/* Opens the connection if necessary. Returns the sticky error if there is one. */
static int connect_bus(struct systemd *systemd)
{
        if (systemd->error)
                return systemd->error;
        /* systemd sends all its signals to its own socket, unasked. They would pile up. */
        if (systemd->bus && systemd->is_direct)
                empty_queue(systemd->bus);
        /* If the bus was restarted, the old connection is closed. Drop it, and open a new one. */
        if (systemd->bus && libsystemd.sd_bus_is_open(systemd->bus) <= 0)
                systemd_done(systemd);
        if (systemd->bus)
                return 0;

        /* bus_open() cannot run systemd->meanwhile, so the first call does the waiting then. */
        const uint64_t end_us = systemd->meanwhile ? BUS_NO_WAIT : find_end_us(systemd, bus_now_us());

        if (systemd->is_direct)
                return bus_open_direct(end_us, &systemd->bus);
        return bus_open(/* of_user= */ false, end_us, &systemd->bus);
}

/* Creates the message for a call to systemd's manager object. */
static int new_call(struct systemd *systemd, const char *method, sd_bus_message **ret_call)
{
        const int r = connect_bus(systemd);

        if (r < 0)
                return r;
        return libsystemd.sd_bus_message_new_method_call(systemd->bus, ret_call, BUS_SYSTEMD, ROOT, MANAGER, method);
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

/* Sends a message from new_call, and waits for the reply. The last two arguments may be NULL. *ret_refusal gets the
 * name of an error, unless systemd->meanwhile is set. */
static int exchange(struct systemd *systemd, sd_bus_message *call, sd_bus_error *ret_refusal,
                    sd_bus_message **ret_reply)
{
        uint64_t now_us = bus_now_us(), end_us = find_end_us(systemd, now_us);

        if (now_us >= end_us)
                return -ETIMEDOUT;
        if (systemd->meanwhile)
                return call_and_work(systemd, call, end_us, ret_reply);
        return libsystemd.sd_bus_call(systemd->bus, call, end_us - now_us, ret_refusal, ret_reply);
}

static int send_call(struct systemd *systemd, sd_bus_message *call, sd_bus_message **ret_reply)
{
        return exchange(systemd, call, /* ret_refusal= */ nullptr, ret_reply);
}

/* Sends a call whose reply does not matter. Only a timeout is an error. If systemd refuses a command, the caller
 * notices that when it next reads the state of the unit. */
static int send_command(struct systemd *systemd, sd_bus_message *call)
{
        const int r = send_call(systemd, call, NULL);

        return r == -ETIMEDOUT ? r : 0;
}

/* --- signals --- */

/* libsystemd calls this for each signal of a followed unit. */
static int on_properties_changed(sd_bus_message *signal, void *data, _unused_ sd_bus_error *error)
{
        struct followed_unit *unit = data;

        decode_changes(signal, &unit->signals);
        return 0;
}

/* If a signal arrives while sd_bus_call waits for an answer, libsystemd queues the signal and does not handle it. So
 * the queue must be emptied here before anybody waits for the descriptor. */
int systemd_take_signals(struct systemd *systemd)
{
        if (!systemd->followed)
                return -1;
        empty_queue(systemd->bus);
        return libsystemd.sd_bus_get_fd(systemd->bus);
}

/* Begins to receive the signals of a unit. systemd refuses a second Subscribe on the same connection, which does no
 * harm. */
static int subscribe(struct systemd *systemd, const char *name)
{
        _cleanup_message_ sd_bus_message *call = NULL;
        _cleanup_free_ char *path = NULL;
        int r = new_call(systemd, "Subscribe", &call);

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
        if (r < 0)
                return r;
        return send_command(systemd, call);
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

/* "Service.MainPID" is MainPID of the interface org.freedesktop.systemd1.Service. The default interface is Unit. */
static int append_property_name(sd_bus_message *call, const char *property)
{
        const char *dot = strchr(property, '.');
        char interface[64];

        if (!dot)
                return libsystemd.sd_bus_message_append(call, "ss", BUS_SYSTEMD ".Unit", property);
        (void)snprintf(interface, sizeof(interface), BUS_SYSTEMD ".%.*s", (int)(dot - property), property);
        return libsystemd.sd_bus_message_append(call, "ss", interface, dot + 1);
}

static int print_property(struct systemd *systemd, const char *unit, const char *property, FILE *file)
{
        _cleanup_message_ sd_bus_message *call = NULL, *reply = NULL;
        _cleanup_free_ char *path = NULL;
        int r = connect_bus(systemd);

        if (r >= 0 && unit)
                r = libsystemd.sd_bus_path_encode(ROOT "/unit", unit, &path);
        if (r >= 0)
                r = libsystemd.sd_bus_message_new_method_call(systemd->bus, &call, BUS_SYSTEMD, unit ? path : ROOT,
                                                              PROPERTIES, "Get");
        if (r >= 0)
                r = append_property_name(call, property);
        if (r >= 0)
                r = send_call(systemd, call, &reply);
        if (r >= 0)
                r = decode_property(reply, file);
        return r;
}

char *systemd_get(struct systemd *systemd, const char *unit, const char *property)
{
        char *text = NULL;
        size_t size = 0;
        FILE *file = open_memstream(&text, &size);
        int r = file ? print_property(systemd, unit, property, file) : -ENOMEM;

        if (file && fclose(file) != 0)
                r = -ENOMEM;
        if (r >= 0)
                return text;
        systemd->error = r;
        free(text);
        return alloc_text("", 0);
}

void systemd_get_units(struct systemd *systemd, struct unit *units, size_t count)
{
        _cleanup_message_ sd_bus_message *call = NULL, *reply = NULL;
        int r = new_call(systemd, "ListUnitsByNames", &call);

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
                r = libsystemd.sd_bus_message_enter_container(reply, 'a', DECODE_UNIT_TYPE);
        for (size_t i = 0; r >= 0 && i < count; i++)
                r = decode_unit(reply, &units[i], NULL);
        if (r < 0)
                systemd->error = r;
}

size_t systemd_list_units(struct systemd *systemd, const char *pattern, struct unit **ret_units)
{
        _cleanup_message_ sd_bus_message *call = NULL, *reply = NULL;
        int r = new_call(systemd, "ListUnitsByPatterns", &call);
        struct unit *units = NULL, unit;
        size_t count = 0, capacity = 0;
        const char *name;

        /* The arguments are a list of two states, and a list of one pattern. */
        if (r >= 0)
                r = libsystemd.sd_bus_message_append(call, "asas", 2, "loaded", "bad-setting", 1, pattern);
        if (r >= 0)
                r = send_call(systemd, call, &reply);
        if (r >= 0)
                r = libsystemd.sd_bus_message_enter_container(reply, 'a', DECODE_UNIT_TYPE);
        while (r >= 0 && decode_unit(reply, &unit, &name) == 0) {
                (void)snprintf(unit.name, sizeof(unit.name), "%s", name);
                ARRAY_RESERVE(units, capacity, count + 1);
                units[count++] = unit;
        }
        if (r < 0)
                systemd->error = r;
        *ret_units = units;
        return count;
}

void systemd_visit_processes(struct systemd *systemd, const char *unit,
                             void (*each)(const char *command_line, void *data), void *data)
{
        _cleanup_message_ sd_bus_message *call = nullptr, *reply = nullptr;
        int r = new_call(systemd, "GetUnitProcesses", &call);

        if (r >= 0)
                r = libsystemd.sd_bus_message_append(call, "s", unit);
        if (r >= 0)
                r = send_call(systemd, call, &reply);
        if (r >= 0)
                r = decode_processes(reply, each, data);
        if (r < 0)
                systemd->error = r;
}

/* --- reading the jobs --- */

struct systemd_jobs systemd_list_jobs(struct systemd *systemd)
{
        _cleanup_message_ sd_bus_message *call = nullptr, *reply = nullptr;
        struct systemd_jobs jobs = {};
        int r = new_call(systemd, "ListJobs", &call);

        if (r >= 0)
                r = send_call(systemd, call, &reply);
        if (r >= 0)
                r = decode_jobs(reply, &jobs);
        if (r < 0)
                systemd->error = r;
        return jobs;
}

static void free_refusal(sd_bus_error *refusal)
{
        if (refusal->name)
                libsystemd.sd_bus_error_free(refusal);
}

static struct systemd_jobs list_neighbours(struct systemd *systemd, const char *method, uint32_t job)
{
        _cleanup_message_ sd_bus_message *call = nullptr, *reply = nullptr;
        _cleanup_(free_refusal) sd_bus_error refusal = SD_BUS_ERROR_NULL;
        struct systemd_jobs jobs = {};
        int r = new_call(systemd, method, &call);

        assert(!systemd->meanwhile);
        if (r >= 0)
                r = libsystemd.sd_bus_message_append(call, "u", job);
        if (r >= 0)
                r = exchange(systemd, call, &refusal, &reply);
        if (r >= 0)
                r = decode_jobs(reply, &jobs);

        const bool has_ended = refusal.name && strcmp(refusal.name, BUS_SYSTEMD ".NoSuchJob") == 0;

        if (r < 0 && !has_ended)
                systemd->error = r;
        return jobs;
}

struct systemd_jobs systemd_list_jobs_behind(struct systemd *systemd, uint32_t job)
{
        return list_neighbours(systemd, "GetJobAfter", job);
}

struct systemd_jobs systemd_list_jobs_ahead(struct systemd *systemd, uint32_t job)
{
        return list_neighbours(systemd, "GetJobBefore", job);
}

void systemd_jobs_done(struct systemd_jobs *jobs)
{
        free(jobs->all);
        *jobs = (struct systemd_jobs){};
}

/* --- actions --- */

/* "mode" says what happens to conflicting jobs: see --job-mode in systemctl(1). */
static void queue_job(struct systemd *systemd, const char *method, const char *unit, const char *mode)
{
        _cleanup_message_ sd_bus_message *call = NULL;
        int r = new_call(systemd, method, &call);

        if (r >= 0)
                r = libsystemd.sd_bus_message_append(call, "ss", unit, mode);
        if (r >= 0)
                r = send_command(systemd, call);
        if (r < 0)
                systemd->error = r;
}

void systemd_start(struct systemd *systemd, const char *unit)
{
        queue_job(systemd, "StartUnit", unit, "fail");
}

void systemd_stop(struct systemd *systemd, const char *unit)
{
        queue_job(systemd, "StopUnit", unit, "replace");
}

void systemd_stop_now(struct systemd *systemd, const char *unit)
{
        queue_job(systemd, "StopUnit", unit, "ignore-dependencies");
}

void systemd_restart(struct systemd *systemd, const char *unit)
{
        queue_job(systemd, "RestartUnit", unit, "fail");
}

void systemd_reload(struct systemd *systemd)
{
        _cleanup_message_ sd_bus_message *call = NULL;
        int r = new_call(systemd, "Reload", &call);

        if (r >= 0)
                r = send_call(systemd, call, NULL);
        if (r < 0)
                systemd->error = r;
}

void systemd_reset_failed(struct systemd *systemd, const char *unit)
{
        _cleanup_message_ sd_bus_message *call = NULL;
        int r = new_call(systemd, "ResetFailedUnit", &call);

        if (r >= 0)
                r = libsystemd.sd_bus_message_append(call, "s", unit);
        if (r >= 0)
                r = send_command(systemd, call);
        if (r < 0)
                systemd->error = r;
}

void systemd_cancel(struct systemd *systemd, uint32_t job)
{
        _cleanup_message_ sd_bus_message *call = NULL;
        int r = new_call(systemd, "CancelJob", &call);

        if (r >= 0)
                r = libsystemd.sd_bus_message_append(call, "u", job);
        if (r >= 0)
                r = send_command(systemd, call);
        if (r < 0)
                systemd->error = r;
}

/* --- actions that must not be refused --- */

static void require_job(struct systemd *systemd, const char *method, const char *unit)
{
        _cleanup_message_ sd_bus_message *call = nullptr;
        int r = new_call(systemd, method, &call);

        if (r >= 0)
                r = libsystemd.sd_bus_message_append(call, "ss", unit, "fail");
        if (r >= 0)
                r = send_call(systemd, call, nullptr);
        if (r < 0)
                systemd->error = r;
}

void systemd_require_start(struct systemd *systemd, const char *unit)
{
        require_job(systemd, "StartUnit", unit);
}

void systemd_require_restart(struct systemd *systemd, const char *unit)
{
        require_job(systemd, "TryRestartUnit", unit);
}

void systemd_require_kill(struct systemd *systemd, const char *unit, int signal_number)
{
        _cleanup_message_ sd_bus_message *call = nullptr;
        int r = new_call(systemd, "KillUnit", &call);

        if (r >= 0)
                r = libsystemd.sd_bus_message_append(call, "ssi", unit, "main", signal_number);
        if (r >= 0)
                r = send_call(systemd, call, nullptr);
        if (r < 0)
                systemd->error = r;
}
