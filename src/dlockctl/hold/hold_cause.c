#include "hold_cause.h"

#include <stdio.h>

#include "hold.h"

/* For systemd, and again for the cluster. The service is down meanwhile. */
constexpr uint64_t ANSWER_MS = 1000;

struct departure {
        enum service_cause cause;
        struct mark detail; /* only its reason is used */
};

static bool is_host_shutting_down(const struct hold *hold, uint32_t timeout_ms)
{
        /* The hold keeps this connection. A new one could fail, because the bus stops in a shutdown. */
        struct systemd systemd = { .patience_ms = timeout_ms, .bus = hold->bound.systemd.bus };
        struct unit shutdown = { .name = "shutdown.target" };

        if (!systemd.bus)
                return false;
        systemd_get_units(&systemd, &shutdown, 1);
        return !systemd.error && shutdown.is_start_job;
}

static struct departure explain_move(const struct hold_standing *standing)
{
        switch (standing->health) {
        case HOLD_DRAINED:
                return (struct departure){ .cause = CAUSE_DRAIN, .detail = standing->mark };
        case HOLD_UNHEALTHY:
                return (struct departure){ .cause = CAUSE_UNHEALTHY, .detail = standing->mark };
        case HOLD_HEALTHY:
                break;
        }
        return (struct departure){ .cause = CAUSE_MOVE };
}

static struct departure explain_signal(const struct hold *hold, uint32_t timeout_ms)
{
        struct mark reboot = {};

        if (!is_host_shutting_down(hold, timeout_ms))
                return (struct departure){ .cause = CAUSE_HOLD_STOPPED };
        if (mark_read(MARK_REBOOT, &reboot))
                return (struct departure){ .cause = CAUSE_REBOOT, .detail = reboot };
        return (struct departure){ .cause = CAUSE_SHUTDOWN };
}

static struct departure explain_departure(const struct hold *hold, uint32_t timeout_ms)
{
        if (hold->options->finish)
                return (struct departure){ .cause = CAUSE_HOLD_KILLED };
        /* A broken lease is lost too. The history then has the break, which comes first. */
        if (hold->lost)
                return (struct departure){ .cause = CAUSE_CUT_OFF };
        if (hold->stop.is_on)
                return (struct departure){ .cause = CAUSE_STOP };
        if (hold->move.leaves)
                return explain_move(&hold->standing);
        return explain_signal(hold, timeout_ms);
}

void hold_cause_tell(struct hold *hold, uint64_t left_ms)
{
        PHRASE_SCOPE;
        const uint32_t timeout_ms = (uint32_t)MIN(left_ms / 4, ANSWER_MS);

        if (!hold->options->unit || !hold->lease.dlock || timeout_ms == 0)
                return;

        const struct departure departure = explain_departure(hold, timeout_ms);
        struct service_state state = hold->standing.service;
        char text[SERVICE_STATE_BYTES];
        struct dlock_answer ignored;

        state.phase = SERVICE_STOPPING;
        state.pace = PACE_TIMELY;
        state.awaited[0] = '\0';
        state.cause = departure.cause;
        (void)snprintf(state.reason, sizeof(state.reason), "%.*s", LIMIT_STATE_BYTES, departure.detail.reason);

        const struct dlock_request request = { .operation = DLOCK_OP_STATE,
                                               .lock = hold->record.lock,
                                               .state = service_state_format(&state, text),
                                               .token = hold->record.token,
                                               .timeout_ms = timeout_ms };
        (void)dlock_ask(hold->lease.dlock, &request, &ignored);
}

const char *hold_cause_format_cut_off(char text[SERVICE_STATE_BYTES])
{
        const struct service_state state = { .phase = SERVICE_STOPPING, .pace = PACE_TIMELY, .cause = CAUSE_CUT_OFF };

        return service_state_format(&state, text);
}
