#include "unit/outages_kit.h"

#include <assert.h>
#include <inttypes.h>
#include <signal.h>
#include <string.h>

#include "base/diag.h"
#include "dlockctl/hold/move_rules.h"
#include "report/problems/problems_internal.h"
#include "service/supervisor/supervisor.h"

#define APP "app.service"
#define FIRST_MS UINT64_C(1000000000)
/* As in marks.c. */
#define UNHEALTHY_MS 600000
/* A reading gets the entries of this time, as in a busy cluster. */
#define HISTORY_MS 1200000

struct host {
        struct systemd systemd; /* first, so that a call finds its host */
        struct supervisor supervisor;
        struct unit_signals app;
        enum unit_phase hold;
        uint64_t granted_ms, inactive_ms, restarts, marked_ms, next_look_ms;
};

static struct {
        const struct behaviour *behaviour;
        struct host hosts[WORLD_HOSTS_MAX];
        struct host *queue[WORLD_HOSTS_MAX]; /* the holder comes first */
        struct service_host holder;
        char told[SERVICE_STATE_BYTES];
        uint64_t now_ms;
        size_t entry_count;
} world;

static struct entry {
        struct dlock_event event;
        char state[SERVICE_STATE_BYTES];
} entries[20000];

uint64_t __wrap_clock_wall_ms(void);
uint64_t __wrap_clock_wall_ms(void)
{
        return world.now_ms;
}

/* --- systemd --- */

static void enter_phase(struct host *host, enum unit_phase phase)
{
        host->app.changed_us = 1000 * world.now_ms;
        if (phase == UNIT_ACTIVE) {
                host->app.active_us = host->app.changed_us;
                host->app.status = 0;
                (void)strcpy(host->app.result, "success");
        }
        if (phase == UNIT_INACTIVE || phase == UNIT_FAILED)
                host->inactive_ms = world.now_ms;
        unit_note_phase(&host->app, phase);
}

static void exit_with(struct host *host, int status)
{
        host->app.code = CLD_EXITED;
        host->app.status = status;
        (void)strcpy(host->app.result, "exit-code");
}

static void end_run(struct host *host, enum ending ending)
{
        host->app.job = ending == ENDS_BY_STOP || ending == ENDS_BY_RESTART;
        if (ending == ENDS_IN_CRASH)
                exit_with(host, 3);
        if (ending == ENDS_AT_LIMIT)
                (void)strcpy(host->app.result, "timeout");
        enter_phase(host, UNIT_STOPPING);
}

static void end_stop(struct host *host)
{
        bool was_commanded = host->app.job != 0;

        if (was_commanded)
                exit_with(host, 143);
        enter_phase(host, strcmp(host->app.result, "success") == 0 ? UNIT_INACTIVE : UNIT_FAILED);
        host->app.job = 0;
        if (world.behaviour->ending == ENDS_BY_RESTART)
                systemd_start(&host->systemd, APP);
        else if (!was_commanded && world.behaviour->pause_ms > 0)
                enter_phase(host, UNIT_RESTARTS);
}

static bool has_lasted(const struct host *host, enum unit_phase phase, uint64_t ms)
{
        return host->app.phase == phase && world.now_ms - host->app.changed_us / 1000 >= ms;
}

static void step_systemd(struct host *host)
{
        if (has_lasted(host, UNIT_ACTIVE, world.behaviour->run_ms))
                end_run(host, world.behaviour->ending);
        if (has_lasted(host, UNIT_STOPPING, world.behaviour->stop_ms))
                end_stop(host);
        if (has_lasted(host, UNIT_RESTARTS, world.behaviour->pause_ms)) {
                host->restarts++;
                /* As in the state "auto-restart-queued" of systemd 257. */
                (void)strcpy(host->app.result, "success");
                enter_phase(host, UNIT_RESTARTS);
                enter_phase(host, UNIT_ACTIVE);
        }
}

char *systemd_get(struct systemd *systemd, const char *unit, const char *property)
{
        const struct host *host = (struct host *)systemd;
        uint64_t number;
        char text[24];

        if (strcmp(property, "PropagatesStopTo") == 0)
                return strdup(APP);
        if (strcmp(property, "ActiveEnterTimestampMonotonic") == 0)
                number = strcmp(unit, APP) == 0 ? host->app.active_us : 1000 * host->granted_ms;
        else if (strcmp(property, "InactiveEnterTimestampMonotonic") == 0)
                number = 1000 * host->inactive_ms;
        else if (strcmp(property, "Service.NRestarts") == 0)
                number = host->restarts;
        else
                return strdup(strcmp(property, "Service.Type") == 0 ? "simple" : "");
        (void)snprintf(text, sizeof(text), "%" PRIu64, number);
        return strdup(text);
}

void systemd_get_units(struct systemd *systemd, struct unit *units, size_t count)
{
        const struct host *host = (struct host *)systemd;

        for (struct unit *unit = units; unit < units + count; unit++)
                unit->phase = strcmp(unit->name, APP) == 0 ? host->app.phase : host->hold;
}

struct unit_end systemd_follow(struct systemd *systemd, _unused_ const char *unit)
{
        return ((struct host *)systemd)->app.last;
}

void systemd_start(struct systemd *systemd, const char *unit)
{
        struct host *host = (struct host *)systemd;

        if (strcmp(unit, APP) != 0 || host->hold != UNIT_ACTIVE)
                return;
        host->restarts = 0;
        enter_phase(host, UNIT_ACTIVE);
}

void systemd_stop(struct systemd *systemd, _unused_ const char *unit)
{
        struct host *host = (struct host *)systemd;

        if (host->app.phase == UNIT_ACTIVE)
                end_run(host, ENDS_BY_STOP);
        if (host->app.phase == UNIT_RESTARTS)
                enter_phase(host, UNIT_INACTIVE);
}

void systemd_reset_failed(struct systemd *systemd, _unused_ const char *unit)
{
        enter_phase((struct host *)systemd, UNIT_INACTIVE);
}

/* The service has no check, and its hold has no job. */
void systemd_restart(_unused_ struct systemd *systemd, _unused_ const char *unit)
{
        abort();
}

void systemd_cancel(_unused_ struct systemd *systemd, _unused_ uint32_t job)
{
        abort();
}

/* --- the hold units --- */

static void append_entry(const char *kind, const char *state)
{
        struct entry *entry = &entries[world.entry_count++];

        assert(world.entry_count <= ARRAY_SIZE(entries));
        entry->event = (struct dlock_event){ .kind = kind,
                                             .detail = strcpy(entry->state, state),
                                             .token = world.holder.token,
                                             .wall_ms = world.now_ms };
        (void)strcpy(world.told, state);
}

static void tell_state(void)
{
        char text[SERVICE_STATE_BYTES];

        if (strcmp(service_state_format(&world.holder.state, text), world.told) != 0)
                append_entry("state", text);
}

static bool is_unhealthy(const struct host *host)
{
        return world.now_ms < host->marked_ms + UNHEALTHY_MS;
}

static bool has_healthy_waiter(void)
{
        for (size_t i = 1; i < world.behaviour->hosts; i++)
                if (!is_unhealthy(world.queue[i]))
                        return true;
        return false;
}

static void grant_to_next(void)
{
        size_t last = world.behaviour->hosts - 1;
        struct host *host;

        do {
                host = world.queue[0];
                for (size_t i = 0; i < last; i++)
                        world.queue[i] = world.queue[i + 1];
                world.queue[last] = host;
        } while (is_unhealthy(world.queue[0]) && has_healthy_waiter());
        host = world.queue[0];
        host->hold = UNIT_ACTIVE;
        host->granted_ms = host->next_look_ms = world.holder.since_wall_ms = world.now_ms;
        world.holder.token++;
        (void)strcpy(world.holder.client, is_unhealthy(host) ? "ill-hold" : "hold");
}

/* The service has one unit and no check, so each mark says that it is down. */
static bool has_better_host(const struct host *host)
{
        static struct hold_standing standing = { .mark.kind = MARK_KIND_DOWN };

        standing.health = is_unhealthy(host) ? HOLD_UNHEALTHY : HOLD_HEALTHY;
        standing.mark.age_ms = world.now_ms - host->marked_ms;

        const enum yield yield = move_rules_choose_yield(&standing, world.now_ms - host->granted_ms);

        return yield == YIELD_TO_ANY || (yield == YIELD_TO_HEALTHY && has_healthy_waiter());
}

static void step_hold(struct host *host)
{
        if (world.behaviour->hosts > 1 && has_better_host(host))
                host->hold = UNIT_STOPPING;
        if (host->hold != UNIT_STOPPING)
                return;
        systemd_stop(&host->systemd, APP);
        if (host->app.phase != UNIT_STOPPING) {
                host->hold = UNIT_STARTING;
                append_entry("release", "");
                grant_to_next();
        } else if (world.holder.state.phase != SERVICE_STOPPING || world.now_ms % 10000 == 0) {
                service_state_await_stop(&world.holder.state, APP, true, world.now_ms);
                tell_state();
        }
}

/* --- the supervisors --- */

/* As in main_check.c. But to save time, most looks are left out while the unit has not changed for ten seconds. */
static void step_supervisor(struct host *host)
{
        struct supervisor *supervisor = &host->supervisor;
        bool is_calm = world.now_ms > MAX(host->app.changed_us / 1000, host->granted_ms) + 10000;

        if (world.now_ms < host->next_look_ms)
                return;
        if (!is_calm || world.now_ms % 5000 < (supervisor->is_changing ? WORLD_STEP_MS : 1000)) {
                supervisor_look(supervisor,
                                &(struct supervisor_facts){ .now_ms = world.now_ms, .wall_ms = world.now_ms });
                if (supervisor->mark.action != MARK_KEEP)
                        host->marked_ms = supervisor->mark.action == MARK_HEALTHY ? 0 : world.now_ms;
                if (supervisor->holds) {
                        world.holder.state = supervisor->state;
                        tell_state();
                }
        }
        host->next_look_ms = supervisor_next_look_ms(supervisor, world.now_ms);
}

static void drop_line(_unused_ enum diag_level level, _unused_ const char *text,
                      _unused_ const struct diag_field *fields, _unused_ size_t count)
{
}

void world_begin(const struct behaviour *behaviour)
{
        diag_set_sink(drop_line);
        memset(&world, 0, sizeof(world));
        world.behaviour = behaviour;
        world.now_ms = FIRST_MS;
        for (size_t i = 0; i < WORLD_HOSTS_MAX; i++) {
                world.queue[i] = &world.hosts[i];
                world.hosts[i].hold = UNIT_STARTING;
                supervisor_init(&world.hosts[i].supervisor, &world.hosts[i].systemd, "app");
        }
        grant_to_next();
        append_entry("preempt", "");
}

bool world_step(void)
{
        world.now_ms += WORLD_STEP_MS;
        step_systemd(world.queue[0]);
        step_hold(world.queue[0]);
        for (size_t i = 0; i < world.behaviour->hosts; i++)
                step_supervisor(world.queue[i]);
        return world.queue[0]->app.phase == UNIT_ACTIVE;
}

void world_find_problems(struct problems *problems)
{
        struct service_host holder = world.holder, next[WORLD_HOSTS_MAX - 1] = { 0 };
        const struct service service = { .name = "app",
                                         .lock = "app",
                                         .holders = { .all = &holder, .count = 1 },
                                         .next = { .all = next, .count = world.behaviour->hosts - 1 } };
        struct service_outage outage = { 0 };
        char text[SERVICE_STATE_BYTES];

        service_state_parse(world.told, &holder.state);
        for (size_t i = 0; i < service.next.count; i++)
                service_state_parse(service_state_format(&world.queue[i + 1]->supervisor.state, text), &next[i].state);
        for (size_t i = 0; i < world.entry_count; i++)
                if (entries[i].event.wall_ms + HISTORY_MS > world.now_ms)
                        outage_follow_entry(&outage, &entries[i].event);
        problems_find_service(problems, &service, outage);
}
