#include "gateway/health.h"

#include <stdio.h>

#include "base/cleanup.h"
#include "base/diag.h"
#include "base/os/clock.h"
#include "net/loop.h"
#include "trouble/report.h"

/* A short burst of failures needs no person. So the first failure begins a report, which stays hidden for more than two
 * ticks. on_tick ends the report after a whole tick without that failure. Only a lasting trouble is ever shown. */
#define TICK_MS TROUBLE_LIFE_MS
#define SHOW_AFTER_MS (2 * TICK_MS + 5000)

struct symptom {
        char key[48]; /* names its report */
        bool is_in_this_tick;
};

static struct {
        struct loop_source *timer; /* NULL before the start, and after the stop */
        bool is_unit;
        char unit[32];
        char command[TROUBLE_COMMAND_BYTES]; /* the reports advise it */
        struct symptom refusal;
        struct symptom no_node;
} health;

static struct trouble_report make_report(const struct symptom *symptom)
{
        return (struct trouble_report){ .key = symptom->key, .command = health.command, .after_ms = SHOW_AFTER_MS };
}

void gateway_note_refusal(void)
{
        if (health.refusal.is_in_this_tick || !health.timer)
                return;

        health.refusal.is_in_this_tick = true;
        trouble_report(make_report(&health.refusal), "%s keeps refusing requests for a limit", health.unit);
}

void gateway_note_no_node(const char *reason)
{
        if (health.no_node.is_in_this_tick || !health.timer)
                return;

        health.no_node.is_in_this_tick = true;
        diag_warning("a request has reached no node: %s", reason);
        trouble_report(make_report(&health.no_node), "the requests of %s reach no node", health.unit);
}

void gateway_note_answer(void)
{
        trouble_end(health.no_node.key);
}

static void end_tick(struct symptom *symptom)
{
        if (!symptom->is_in_this_tick)
                trouble_end(symptom->key);
        symptom->is_in_this_tick = false;
}

static void on_tick(_unused_ void *context, _unused_ uint32_t events)
{
        /* This is a watchdog: if the ticks stop, the unit is reported as hung. */
        if (health.is_unit)
                trouble_prove_life(health.unit);

        end_tick(&health.refusal);
        end_tick(&health.no_node);
        loop_timer_set(health.timer, clock_monotonic_ms() + TICK_MS);
}

int gateway_health_start(struct loop *loop, const char *name, bool is_unit)
{
        const int r = loop_add_timer(loop, on_tick, NULL, &health.timer);

        health.is_unit = is_unit;
        (void)snprintf(health.unit, sizeof(health.unit), "%s.service", name);
        (void)snprintf(health.refusal.key, sizeof(health.refusal.key), "limits/%s", name);
        (void)snprintf(health.no_node.key, sizeof(health.no_node.key), "nodes/%s", name);
        (void)trouble_command("journalctl -n 20 -u", health.unit, health.command);
        trouble_open(name);
        if (r == 0)
                on_tick(NULL, 0);
        return r;
}

void gateway_health_stop(void)
{
        health.timer = loop_source_free(health.timer);
}
