#include "bound.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "service/bus.h"
#include "service/processes.h"
#include "service/systemd.h"

/* --- a set of units --- */

static const struct {
        const char *suffix, *interface;
} kinds[] = {
        { ".service", BUS_SYSTEMD ".Service" },
        { ".scope", BUS_SYSTEMD ".Scope" },
        { ".socket", BUS_SYSTEMD ".Socket" },
        { ".mount", BUS_SYSTEMD ".Mount" },
        { ".swap", BUS_SYSTEMD ".Swap" },
};

/* The bus interface that has the cgroup of this kind of unit; NULL: it has no cgroup. */
static const char *interface_of(const char *name)
{
        size_t length = strlen(name);

        for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
                size_t suffix = strlen(kinds[i].suffix);

                if (length > suffix && strcmp(name + length - suffix, kinds[i].suffix) == 0)
                        return kinds[i].interface;
        }
        return NULL;
}

static bool is_name(const char *name)
{
        size_t length = strlen(name);

        return length > 0 && length <= BOUND_NAME_MAX && strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789:-_.\\@") == length;
}

static bool is_path(const char *path)
{
        return path[0] == '/' && path[1] && strlen(path) < 4096 && !strstr(path, "/../") && !strstr(path, "//") && !strpbrk(path, "\n") &&
               (strlen(path) < 3 || strcmp(path + strlen(path) - 3, "/..") != 0);
}

static struct bound_unit *find(struct bound_unit *units, size_t count, const char *name)
{
        for (size_t i = 0; i < count; i++)
                if (strcmp(units[i].name, name) == 0)
                        return units + i;
        return NULL;
}

static void units_free(struct bound_unit *units, size_t count)
{
        for (size_t i = 0; i < count; i++)
                free(units[i].cgroup);
        free(units);
}

void bound_begin(struct bound *bound, const char *unit, uint32_t patience_ms)
{
        *bound = (struct bound){ .unit = unit, .patience_ms = patience_ms };
}

void bound_end(struct bound *bound)
{
        units_free(bound->units, bound->count);
        if (bound->bus)
                (void)libsystemd.sd_bus_flush_close_unref(bound->bus);
        *bound = (struct bound){ 0 };
}

struct bound_unit *bound_add(struct bound *bound, const char *name, const char *cgroup)
{
        struct bound_unit *units;

        if (bound->count == BOUND_UNITS_MAX || !is_name(name) || (*cgroup && !is_path(cgroup)))
                return NULL;
        units = reallocarray(bound->units, bound->count + 1, sizeof(*units));
        if (!units)
                return NULL;
        bound->units = units;
        units[bound->count] = (struct bound_unit){ .active = true, .cgroup = *cgroup ? strdup(cgroup) : NULL };
        (void)snprintf(units[bound->count].name, sizeof(units[bound->count].name), "%s", name);
        return &units[bound->count++];
}

/* --- systemd --- */

struct look {
        struct bound *bound;
        struct bound_unit *units;            /* found so far */
        size_t count;
        uint64_t end_us;
};

static int fail(struct bound *bound, int r, const char *what)
{
        (void)snprintf(bound->problem, sizeof(bound->problem), "%.200s: %s", what, strerror(-r));
        return r;
}

static int connect_bus(struct look *look)
{
        struct bound *bound = look->bound;
        int r;

        if (bound->bus && libsystemd.sd_bus_is_open(bound->bus) > 0)
                return 0;
        if (bound->bus)
                bound->bus = libsystemd.sd_bus_close_unref(bound->bus);
        r = bus_open(false, look->end_us, &bound->bus);
        return r >= 0 ? 0 : fail(bound, r, "cannot find the units that are bound to the lock: no connection to the system bus");
}

/* *ret_reply has entered the variant. */
static int get(struct look *look, const char *path, const char *interface, const char *property, const char *type, sd_bus_message **ret_reply)
{
        struct bound *bound = look->bound;
        sd_bus_message *call = NULL, *reply = NULL;
        uint64_t now = bus_now_us();
        int r = now >= look->end_us ? -ETIMEDOUT : libsystemd.sd_bus_message_new_method_call(bound->bus, &call, BUS_SYSTEMD, path, "org.freedesktop.DBus.Properties", "Get");

        if (r >= 0)
                r = libsystemd.sd_bus_message_append(call, "ss", interface, property);
        if (r >= 0)
                r = libsystemd.sd_bus_call(bound->bus, call, look->end_us - now, NULL, &reply);
        if (r >= 0)
                r = libsystemd.sd_bus_message_enter_container(reply, 'v', type);
        (void)libsystemd.sd_bus_message_unref(call);
        if (r < 0) {
                (void)libsystemd.sd_bus_message_unref(reply);
                return fail(bound, r, "cannot find the units that are bound to the lock: no answer from systemd");
        }
        *ret_reply = reply;
        return 0;
}

static int get_text(struct look *look, const char *path, const char *interface, const char *property, char **ret_text)
{
        sd_bus_message *reply;
        const char *text;
        int r = get(look, path, interface, property, "s", &reply);

        if (r < 0)
                return r;
        r = libsystemd.sd_bus_message_read(reply, "s", &text);
        *ret_text = r >= 0 ? strdup(text) : NULL;
        (void)libsystemd.sd_bus_message_unref(reply);
        return *ret_text ? 0 : fail(look->bound, r < 0 ? r : -ENOMEM, "invalid answer from systemd");
}

static int add_found(struct look *look, const char *name)
{
        struct bound_unit *units;

        if (strcmp(name, look->bound->unit) == 0 || find(look->units, look->count, name))
                return 0;
        if (!is_name(name) || look->count == BOUND_UNITS_MAX)
                return fail(look->bound, -E2BIG, name);
        units = reallocarray(look->units, look->count + 1, sizeof(*units));
        if (!units)
                return fail(look->bound, -ENOMEM, name);
        look->units = units;
        units[look->count] = (struct bound_unit){ 0 };
        (void)snprintf(units[look->count].name, sizeof(units[look->count].name), "%s", name);
        look->count++;
        return 0;
}

/* The first two name units that stop whenever this unit does. The others name units that stop only if a stop job for this unit exists. */
static const char *const properties[] = { "BoundBy", "PropagatesStopTo", "RequiredBy", "RequisiteOf", "ConsistsOf" };
#define TIGHT_PROPERTIES 2
#define PROPERTIES ARRAY_SIZE(properties)

/* Adds the units in the properties number first to end - 1 of the unit at path. */
static int find_bound_to(struct look *look, const char *path, size_t first, size_t end)
{
        for (size_t i = first; i < end; i++) {
                sd_bus_message *reply;
                const char *name;
                int r = get(look, path, BUS_SYSTEMD ".Unit", properties[i], "as", &reply);

                if (r < 0)
                        return r;
                r = libsystemd.sd_bus_message_enter_container(reply, 'a', "s");
                while (r >= 0 && (r = libsystemd.sd_bus_message_read(reply, "s", &name)) > 0)
                        r = add_found(look, name);
                (void)libsystemd.sd_bus_message_unref(reply);
                if (r < 0)
                        return r;
        }
        return 0;
}

/* "a-b.slice" is below "a.slice". */
static char *path_of_slice(const char *slice)
{
        size_t length = strlen(slice), at = 0;
        char *path = calloc(length * (length + 2) + 2, 1);

        if (!path || strcmp(slice, "-.slice") == 0 || length < 7)
                return path;
        for (size_t i = 0; i <= length - 6; i++)
                if (slice[i] == '-' || i == length - 6)
                        at += (size_t)sprintf(path + at, "/%.*s.slice", (int)i, slice);
        return path;
}

/* If the unit does not run, this is the cgroup that it will have. */
static int find_cgroup(struct look *look, const char *path, const char *interface, struct bound_unit *unit)
{
        char *slice, *parent;
        int r = get_text(look, path, interface, "ControlGroup", &unit->cgroup);

        if (r < 0 || *unit->cgroup) {
                if (r >= 0 && !is_path(unit->cgroup))
                        r = fail(look->bound, -EINVAL, unit->name);
                return r;
        }
        free(unit->cgroup);
        unit->cgroup = NULL;
        r = get_text(look, path, interface, "Slice", &slice);
        if (r < 0)
                return r;
        parent = path_of_slice(slice);
        if (!parent || asprintf(&unit->cgroup, "%s/%s", parent, unit->name) < 0) {
                unit->cgroup = NULL;
                r = fail(look->bound, -ENOMEM, unit->name);
        }
        free(parent);
        free(slice);
        return r;
}

static int look_at_state(struct look *look, const char *path, bool *ret_active, bool *ret_stopping)
{
        char *state;
        int r = get_text(look, path, BUS_SYSTEMD ".Unit", "ActiveState", &state);

        if (r < 0)
                return r;
        *ret_active = strcmp(state, "inactive") != 0 && strcmp(state, "failed") != 0;
        *ret_stopping = !*ret_active || strcmp(state, "deactivating") == 0;
        free(state);
        return 0;
}

/* A oneshot may have left a daemon behind. systemd gives each command its own session, which tells the two apart. */
static bool has_no_daemon(struct systemd *systemd, const struct bound_unit *unit, bool had_none)
{
        uint64_t command;
        bool has_none;

        /* It may have been restarted since the last look. */
        if (unit_get_number(systemd, unit->name, "Service.MainPID") != 0)
                return false;
        /* Its stop command may begin further sessions. */
        if (unit->stopping && had_none)
                return true;
        if (!unit->stopping && !unit_has(systemd, unit->name, "SubState", "exited"))
                return had_none && unit_has(systemd, unit->name, "ActiveState", "reloading");
        do {
                command = unit_get_number(systemd, unit->name, "Service.ControlPID");
                has_none = !processes_exist(unit->cgroup, (pid_t)command);
        } while (!systemd->error && command != unit_get_number(systemd, unit->name, "Service.ControlPID"));
        return has_none;
}

static int look_at_stop_command(struct look *look, struct bound_unit *unit)
{
        struct bound *bound = look->bound;
        const struct bound_unit *before = find(bound->units, bound->count, unit->name);
        struct systemd systemd = { .bus = bound->bus, .patience_ms = bound->patience_ms, .end_us = look->end_us };
        struct unit shutdown = { .name = "shutdown.target" };

        unit->by_command = unit_stops_by_command(&systemd, unit->name);
        if (unit->by_command && unit->active)
                unit->no_daemon = has_no_daemon(&systemd, unit, before && before->no_daemon);
        else if (unit->by_command)
                unit->stop_failed = unit_stop_has_failed(&systemd, unit->name);
        if (unit->stop_failed) {
                systemd_get_units(&systemd, &shutdown, 1);
                bound->shuts_down = shutdown.is_start_job;
        }
        return systemd.error ? fail(bound, systemd.error, unit->name) : 0;
}

static int look_at_unit(struct look *look, const char *path, struct bound_unit *unit)
{
        const char *interface = interface_of(unit->name);
        sd_bus_message *reply;
        int r = look_at_state(look, path, &unit->active, &unit->stopping);

        if (r >= 0 && interface)
                r = find_cgroup(look, path, interface, unit);
        if (r >= 0)
                r = look_at_stop_command(look, unit);
        if (r < 0 || !interface)
                return r;
        r = get(look, path, interface, strcmp(interface, BUS_SYSTEMD ".Service") == 0 || strcmp(interface, BUS_SYSTEMD ".Scope") == 0 ? "TimeoutStopUSec" : "TimeoutUSec", "t", &reply);
        if (r < 0)
                return r;
        r = libsystemd.sd_bus_message_read(reply, "t", &unit->stop_us);
        (void)libsystemd.sd_bus_message_unref(reply);
        return r;
}

static int make_object_path(struct look *look, const char *unit, char **ret_path)
{
        int r = libsystemd.sd_bus_path_encode("/org/freedesktop/systemd1/unit", unit, ret_path);

        return r < 0 ? fail(look->bound, r, "invalid name of a unit") : 0;
}

/* Looks at the units from number first on, and adds those that a stop job for them would stop. */
static int look_at_found(struct look *look, size_t first, bool loose)
{
        int r = 0;

        for (size_t i = first; r >= 0 && i < look->count; i++) {
                char *path = NULL;

                look->units[i].loose = loose;
                r = make_object_path(look, look->units[i].name, &path);
                if (r >= 0)
                        r = look_at_unit(look, path, &look->units[i]);
                if (r >= 0)
                        r = find_bound_to(look, path, 0, PROPERTIES);
                free(path);
        }
        return r;
}

/* If the main unit fails, systemd makes stop jobs for the units in BoundBy= and PropagatesStopTo=, and these stop all that depends on them. Other units are loose. */
static int look_at_all(struct look *look)
{
        char *path = NULL;
        bool active;
        int r = make_object_path(look, look->bound->unit, &path);

        if (r >= 0)
                r = look_at_state(look, path, &active, &look->bound->stopping);
        if (r >= 0)
                r = find_bound_to(look, path, 0, TIGHT_PROPERTIES);
        if (r >= 0)
                r = look_at_found(look, 0, false);
        if (r >= 0) {
                size_t first = look->count;

                r = find_bound_to(look, path, TIGHT_PROPERTIES, PROPERTIES);
                if (r >= 0)
                        r = look_at_found(look, first, true);
        }
        free(path);
        return r;
}

bool bound_look(struct bound *bound)
{
        struct look look = { .bound = bound, .end_us = bus_now_us() + (uint64_t)bound->patience_ms * 1000 };
        int r;

        if (!bound->unit)
                return true;
        r = connect_bus(&look);
        if (r >= 0)
                r = look_at_all(&look);
        if (r >= 0) {
                for (size_t i = 0; i < look.count; i++) {
                        const struct bound_unit *before = find(bound->units, bound->count, look.units[i].name);

                        look.units[i].told = before && before->told && before->loose == look.units[i].loose;
                }
                units_free(bound->units, bound->count);
                bound->units = look.units;
                bound->count = look.count;
                return true;
        }
        units_free(look.units, look.count);
        return false;
}

/* --- units that are left --- */

static bool lasts_without_processes(const char *name)
{
        return unit_is_kind(name, ".mount") || unit_is_kind(name, ".swap");
}

static bool is_address(const struct bound_unit *unit)
{
        return strncmp(unit->name, "dlock-address@", strlen("dlock-address@")) == 0;
}

static bool is_alive(const struct bound_unit *unit, bool looked)
{
        if (processes_exist(unit->cgroup, 0))
                return true;
        if (looked)
                return unit->active || unit->stop_failed;
        return unit->by_command || lasts_without_processes(unit->name);
}

const struct bound_unit *bound_first_alive(const struct bound *bound, bool looked)
{
        const struct bound_unit *found = NULL;

        for (size_t i = 0; i < bound->count; i++) {
                const struct bound_unit *unit = bound->units + i;

                if (!is_alive(unit, looked))
                        continue;
                if (unit->stopping)
                        return unit;
                /* The address stops last. */
                if (!found || is_address(found))
                        found = unit;
        }
        return found;
}

bool bound_only_commands_left(const struct bound *bound)
{
        for (size_t i = 0; i < bound->count; i++) {
                const struct bound_unit *unit = bound->units + i;

                if (!unit->no_daemon && (unit->active || processes_exist(unit->cgroup, 0)))
                        return false;
        }
        return true;
}

/* SIGKILL would leave the addresses until their lifetime ends. After a break, another host has them before that. */
static void end_address(struct bound *bound, const struct bound_unit *unit)
{
        if (!bound->address_ends)
                processes_terminate(unit->cgroup);
        bound->address_ends = true;
}

bool bound_must_kill(const struct bound_unit *unit, bool all)
{
        return !unit->no_daemon && (all || !unit->active);
}

void bound_kill(struct bound *bound, bool all)
{
        for (size_t i = 0; i < bound->count; i++) {
                const struct bound_unit *unit = bound->units + i;

                if (!bound_must_kill(unit, all))
                        continue;
                if (!is_address(unit))
                        processes_kill(unit->cgroup);
                else if (all)
                        end_address(bound, unit);
        }
}
