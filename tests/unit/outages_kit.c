#include "unit/outages_kit.h"

#include <assert.h>
#include <inttypes.h>
#include <signal.h>
#include <string.h>

#include "base/diag.h"
#include "dlockctl/hold/move_rules.h"
#include "report/problems_internal.h"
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
        enum mark_kind mark_kind;
        bool is_restarting;      /* by the supervisor */
        uint64_t interrupted_ms; /* the length of the last interrupted start; 0: the service has worked since */
};

static struct {
        const struct behaviour *behaviour;
        struct host hosts[WORLD_HOSTS_MAX];
        struct host *queue[WORLD_HOSTS_MAX]; /* the holder comes first */
        struct service_host holder;
        char told[SERVICE_STATE_BYTES];
        uint64_t now_ms;
        size_t entry_count;
        bool is_stopped; /* by "dlockctl service stop" */
        struct deeds deeds;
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

/* --- the service --- */

static const struct behaviour *behaviour_on(const struct host *host)
{
        static const struct behaviour ok = { .run_ms = NEVER };
        static const struct behaviour broken = { .run_ms = 4000, .ready_ms = NEVER };
        const bool is_last = host == &world.hosts[world.behaviour->hosts - 1];

        if (is_last && world.behaviour->last_host_is_ok)
                return &ok;
        if (is_last && world.behaviour->last_host_fails)
                return &broken;
        return world.behaviour;
}

static bool has_lasted(const struct host *host, enum unit_phase phase, uint64_t ms)
{
        return host->app.phase == phase && world.now_ms - host->app.changed_us / 1000 >= ms;
}

static bool works(const struct host *host)
{
        return has_lasted(host, UNIT_ACTIVE, behaviour_on(host)->ready_ms) &&
               !has_lasted(host, UNIT_ACTIVE, behaviour_on(host)->run_ms);
}

/* dlock is about to stop the active unit. */
static void count_if_interrupted(struct host *host)
{
        const uint64_t length_ms = world.now_ms - host->app.active_us / 1000;

        if (length_ms >= behaviour_on(host)->ready_ms || world.is_stopped)
                return;
        world.deeds.interruptions++;
        if (length_ms < 2 * host->interrupted_ms)
                world.deeds.hasty_ones++;
        host->interrupted_ms = length_ms;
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
        if (host->hold == UNIT_ACTIVE && (host->is_restarting || world.behaviour->ending == ENDS_BY_RESTART)) {
                host->restarts = 0;
                enter_phase(host, UNIT_ACTIVE);
        } else if (!was_commanded && world.behaviour->pause_ms > 0) {
                enter_phase(host, UNIT_RESTARTS);
        }
        host->is_restarting = false;
}

static void step_systemd(struct host *host)
{
        if (world.behaviour->ending != ENDS_IN_HANG && has_lasted(host, UNIT_ACTIVE, behaviour_on(host)->run_ms))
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
        if (host->app.active_us / 1000 >= host->granted_ms)
                world.deeds.restarts++;
        host->restarts = 0;
        enter_phase(host, UNIT_ACTIVE);
}

void systemd_stop(struct systemd *systemd, _unused_ const char *unit)
{
        struct host *host = (struct host *)systemd;

        if (host->app.phase == UNIT_ACTIVE) {
                count_if_interrupted(host);
                end_run(host, ENDS_BY_STOP);
        }
        if (host->app.phase == UNIT_RESTARTS)
                enter_phase(host, UNIT_INACTIVE);
}

void systemd_reset_failed(struct systemd *systemd, _unused_ const char *unit)
{
        enter_phase((struct host *)systemd, UNIT_INACTIVE);
}

void systemd_restart(struct systemd *systemd, const char *unit)
{
        world.deeds.restarts++;
        ((struct host *)systemd)->is_restarting = true;
        systemd_stop(systemd, unit);
}

/* The service has no disk. */
size_t systemd_list_units(_unused_ struct systemd *systemd, _unused_ const char *pattern, struct unit **ret_units)
{
        *ret_units = nullptr;
        return 0;
}

/* The hold has no job. */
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

static void send_first_to_back(void)
{
        const size_t last = world.behaviour->hosts - 1;
        struct host *first = world.queue[0];

        for (size_t i = 0; i < last; i++)
                world.queue[i] = world.queue[i + 1];
        world.queue[last] = first;
}

static const char *name_client(const struct host *host)
{
        return is_unhealthy(host) ? "ill-hold" : "hold";
}

static void grant_to_first(void)
{
        struct host *host = world.queue[0];

        host->hold = UNIT_ACTIVE;
        host->granted_ms = host->next_look_ms = world.holder.since_wall_ms = world.now_ms;
        world.holder.token++;
        (void)strcpy(world.holder.client, name_client(host));
}

static void release_lock(struct host *host)
{
        host->hold = UNIT_STARTING;
        append_entry("release", "");
        if (world.is_stopped || world.behaviour->hosts == 1)
                return;
        do {
                send_first_to_back();
        } while (is_unhealthy(world.queue[0]) && has_healthy_waiter());
        grant_to_first();
        world.deeds.moves++;
}

/* The answer is valid until the next call. As in libdlock, the state of a row follows the name of its user. */
static struct dlock_answer read_queue(void)
{
        static struct dlock_row rows[WORLD_HOSTS_MAX];
        static char texts[WORLD_HOSTS_MAX][sizeof("uid:0") + SERVICE_STATE_BYTES];
        const size_t count = world.behaviour->hosts - 1;

        for (size_t i = 0; i < count; i++) {
                rows[i] = (struct dlock_row){ .owner = name_client(world.queue[i + 1]),
                                              .unit = "dlock-hold@" APP,
                                              .user = strcpy(texts[i], "uid:0") };
                (void)service_state_format(&world.queue[i + 1]->supervisor.state, texts[i] + sizeof("uid:0"));
        }
        return (struct dlock_answer){ .outcome = DLOCK_YES, .rows = rows, .count = count };
}

static bool has_better_host(const struct host *host)
{
        /* This only saves time: the hold asks for the queue after a new mark, and else once a second. */
        if (!is_unhealthy(host) || (world.now_ms > host->marked_ms + WORLD_STEP_MS && world.now_ms % 1000 != 0))
                return false;

        const struct hold_standing standing = {
                .health = HOLD_UNHEALTHY,
                .mark = { .kind = host->mark_kind, .age_ms = world.now_ms - host->marked_ms },
                .service = host->supervisor.state,
        };
        const struct move_facts facts = { &standing, world.now_ms, .held_ms = world.now_ms - host->granted_ms };
        const struct dlock_answer queue = read_queue();

        return move_rules_has_better_host(&(struct move_memory){ 0 }, facts, &queue);
}

static void step_hold(struct host *host)
{
        if (host->hold == UNIT_STARTING && !world.is_stopped) {
                grant_to_first();
                append_entry("preempt", "");
        }
        if (host->hold == UNIT_ACTIVE && (world.is_stopped || has_better_host(host)))
                host->hold = UNIT_STOPPING;
        if (host->hold != UNIT_STOPPING)
                return;
        systemd_stop(&host->systemd, APP);
        if (host->app.phase != UNIT_STOPPING) {
                release_lock(host);
        } else if (world.holder.state.phase != SERVICE_STOPPING || world.now_ms % 10000 == 0) {
                service_state_await_stop(&world.holder.state, APP, true, world.now_ms);
                tell_state();
        }
}

/* --- the supervisors --- */

/* As in look_loop.c. A check ends at once. */
static void make_look(struct host *host)
{
        struct supervisor *supervisor = &host->supervisor;
        struct supervisor_facts facts = { .now_ms = world.now_ms,
                                          .wall_ms = world.now_ms,
                                          .is_stopped_by_person = world.is_stopped };

        do {
                supervisor_look(supervisor, &facts);
                if (supervisor->mark.action != MARK_KEEP) {
                        host->marked_ms = supervisor->mark.action == MARK_HEALTHY ? 0 : world.now_ms;
                        host->mark_kind = supervisor->mark.action == MARK_DOWN ? MARK_KIND_DOWN : MARK_KIND_PLAIN;
                }
                facts.check_result = works(host) ? "" : "the check exited with 1";
        } while (supervisor->wants_check);
        if (supervisor->holds) {
                world.holder.state = supervisor->state;
                tell_state();
        }
}

/* To save time, most looks are left out while the unit has not changed for ten seconds. */
static void step_supervisor(struct host *host)
{
        if (world.now_ms < host->next_look_ms)
                return;

        const struct supervisor *supervisor = &host->supervisor;
        const bool is_calm = world.now_ms > MAX(host->app.changed_us / 1000, host->granted_ms) + 10000;
        const bool is_sampled = world.now_ms % 5000 < (supervisor->is_changing ? WORLD_STEP_MS : 1000);

        if (!is_calm || is_sampled || world.now_ms >= supervisor->due_ms)
                make_look(host);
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
                world.hosts[i].supervisor.check = (struct check_settings){
                        .target = behaviour->has_check ? CHECK_SERVICE : CHECK_NOTHING,
                        .every_ms = 5000,
                        .grace_ms = behaviour->grace_ms ?: 90000,
                        .is_grace_assured = behaviour->grace_ms != 0,
                };
        }
}

bool world_step(void)
{
        world.now_ms += WORLD_STEP_MS;
        step_systemd(world.queue[0]);
        step_hold(world.queue[0]);
        for (size_t i = 0; i < world.behaviour->hosts; i++)
                step_supervisor(world.queue[i]);
        if (!works(world.queue[0]))
                return false;
        world.queue[0]->interrupted_ms = 0;
        return true;
}

void world_set_stopped(bool is_stopped)
{
        world.is_stopped = is_stopped;
}

void world_restart_hold(void)
{
        world.queue[0]->hold = UNIT_STOPPING;
}

struct deeds world_get_deeds(void)
{
        return world.deeds;
}

/* Returns their number, which is at most three. */
static size_t add_odd_standbys(struct service_host *standbys)
{
        const unsigned faults = world.behaviour->faults | (world.behaviour->has_warning ? 1U << FAULT_MISSING : 0);
        size_t count = faults != 0;

        for (enum service_fault fault = 0; fault < FAULTS; fault++)
                if (faults & 1U << fault)
                        service_state_set_fault(&standbys->state, fault, APP);
        if (world.behaviour->has_other_address) {
                (void)strcpy(standbys[count++].state.addresses, "192.0.2.1");
                (void)strcpy(standbys[count++].state.addresses, "192.0.2.2");
        }
        return count;
}

void world_find_problems(struct problems *problems)
{
        struct service_host holder = world.holder, next[WORLD_HOSTS_MAX + 2] = { 0 };
        struct service service = { .name = "app",
                                   .lock = "app",
                                   .holders = { .all = &holder, .count = 1 },
                                   .next = { .all = next, .count = world.behaviour->hosts - 1 },
                                   .stop.token = world.is_stopped };
        struct service_outage outage = { 0 };
        char text[SERVICE_STATE_BYTES];

        service_state_parse(world.told, &holder.state);
        for (size_t i = 0; i < service.next.count; i++)
                service_state_parse(service_state_format(&world.queue[i + 1]->supervisor.state, text), &next[i].state);
        service.next.count += add_odd_standbys(&next[service.next.count]);
        if (world.queue[0]->hold == UNIT_STARTING)
                service.holders.count = service.next.count = 0;
        for (size_t i = 0; i < world.entry_count; i++)
                if (entries[i].event.wall_ms + HISTORY_MS > world.now_ms)
                        outage_follow_entry(&outage, &entries[i].event);
        problems_find_service(problems, &service, outage);
}
