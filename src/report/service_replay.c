#include "report/service_replay.h"

#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "format/requester.h"
#include "report/services.h"

#define COPY(place, text) (void)snprintf(place, sizeof(place), "%.*s", (int)sizeof(place) - 1, text)

/* --- events --- */

static void add_event(struct service_replay *replay)
{
        struct service_events *events = replay->events;

        if (replay->filter && !replay->filter(&replay->event, replay->context))
                return;
        if (events->count == SERVICE_EVENTS_MAX) {
                events->count--;
                events->omitted++;
                memmove(events->all, events->all + 1, events->count * sizeof(events->all[0]));
        }
        events->all[events->count++] = replay->event;
}

/* The service does not work at this time. That begins an event, or may explain the present one better. */
static void note_down(struct service_replay *replay, uint64_t wall_ms, enum service_cause cause, const char *detail)
{
        struct service_event *event = &replay->event;

        if (replay->standing == REPLAY_NEW)
                return;
        if (replay->standing == REPLAY_DOWN && service_cause_weigh(cause) <= service_cause_weigh(event->cause))
                return;
        if (replay->standing != REPLAY_DOWN) {
                const bool was_silent = cause == CAUSE_EXPIRED || cause == CAUSE_CUT_OFF;

                *event = (struct service_event){ .wall_ms = wall_ms, .began_earlier = was_silent };
                COPY(event->from, replay->holder.host);
                replay->standing = REPLAY_DOWN;
                replay->was_started = false;
        }
        event->cause = cause;
        COPY(event->host, replay->holder.host);
        COPY(event->detail, detail);
}

static enum service_event_kind choose_kind(const struct service_replay *replay)
{
        if (strcmp(replay->event.from, replay->event.to) != 0)
                return SERVICE_EVENT_MOVE;
        return replay->was_started ? SERVICE_EVENT_RESTART : SERVICE_EVENT_OUTAGE;
}

static void note_up(struct service_replay *replay, uint64_t wall_ms, uint64_t index)
{
        struct service_event *event = &replay->event;

        if (replay->standing == REPLAY_DOWN) {
                event->down_ms = time_between(event->wall_ms, wall_ms);
                event->end_index = index;
                COPY(event->to, replay->holder.host);
                event->kind = choose_kind(replay);
                add_event(replay);
        }
        replay->standing = REPLAY_UP;
}

/* --- holders --- */

/* A holder without a supervisor reports nothing until it stops. Its service counts as up from its grant on. */
static void note_silent_run(struct service_replay *replay)
{
        const struct replayed_holder *holder = &replay->holder;

        if (!holder->has_reported && holder->granted_wall_ms != 0)
                note_up(replay, holder->granted_wall_ms, holder->token);
}

static void end_hold(struct service_replay *replay, uint64_t wall_ms, enum service_cause cause)
{
        struct service_event *event = &replay->event;

        if (cause == CAUSE_EXPIRED && !replay->is_supervised)
                note_silent_run(replay);
        /* A host that only had the lock in passing has not caused the event. */
        if (replay->holder.has_reported || replay->standing != REPLAY_DOWN)
                note_down(replay, wall_ms, cause, "");
        /* The units have stopped because of the hold, which has not said why. */
        if (replay->standing == REPLAY_DOWN && event->cause == CAUSE_SYSTEMD) {
                event->cause = CAUSE_UNKNOWN;
                event->detail[0] = '\0';
        }
        replay->holder = (struct replayed_holder){};
}

static bool has_holder(const struct service_replay *replay)
{
        return replay->holder.client[0] != '\0';
}

static bool is_holder(const struct service_replay *replay, const char *client)
{
        return has_holder(replay) && strcmp(client, replay->holder.client) == 0;
}

static void begin_hold(struct service_replay *replay, const struct dlock_event *entry, const char *client,
                       const char *host)
{
        /* A new note of the holder looks like a grant. */
        if (is_holder(replay, client))
                return;
        /* The end of a session with several locks names none of them. A "grant" follows only on a lost lease. */
        if (has_holder(replay))
                end_hold(replay, entry->wall_ms, strcmp(entry->kind, "grant") == 0 ? CAUSE_EXPIRED : CAUSE_UNKNOWN);
        /* The lock has become free, so the lease that has expired was that of its holder. */
        if (replay->standing == REPLAY_UNKNOWN && replay->expiry_wall_ms != 0)
                note_down(replay, replay->expiry_wall_ms, CAUSE_EXPIRED, "");
        if (replay->standing == REPLAY_UNKNOWN)
                replay->standing = REPLAY_NEW;

        replay->was_started = true;
        replay->holder = (struct replayed_holder){ .token = entry->index, .granted_wall_ms = entry->wall_ms };
        COPY(replay->holder.client, client);
        COPY(replay->holder.host, host);
}

/* --- states --- */

/* The counts of a host go on from its earlier holds. So only a rise during this hold is news. */
static void note_counts(struct service_replay *replay, uint64_t wall_ms, const struct service_state *state)
{
        struct replayed_holder *holder = &replay->holder;
        const bool can_compare = holder->has_reported || holder->granted_wall_ms == 0;

        if (can_compare && state->crashes > holder->crashes) {
                note_down(replay, wall_ms, CAUSE_CRASH, state->last_crash);
                replay->was_started = true;
        }
        if (can_compare && state->relapses > holder->relapses) {
                note_down(replay, wall_ms, CAUSE_ENDED, "");
                replay->was_started = true;
        }
        holder->crashes = state->crashes;
        holder->relapses = state->relapses;
}

static void note_phase(struct service_replay *replay, const struct dlock_event *entry,
                       const struct service_state *state)
{
        /* Nobody sees whether a paused service works. So a pause neither begins nor ends an event. */
        if (state->pause == PAUSE_ON) {
                replay->is_supervised = true;
                replay->was_paused = true;
                return;
        }
        switch (state->phase) {
        case SERVICE_RUNNING:
        case SERVICE_NOT_WATCHED:
                replay->was_paused = false;
                note_up(replay, entry->wall_ms, entry->index);
                break;
        case SERVICE_FAILING:
                note_down(replay, entry->wall_ms, CAUSE_FAILING, state->reason);
                break;
        case SERVICE_STARTING:
        case SERVICE_STOPPING:
        case SERVICE_STOPPED:
                /* The start on a new host explains nothing, and that after a pause may have nothing to do. */
                if (replay->standing != REPLAY_DOWN && !replay->was_paused)
                        note_down(replay, entry->wall_ms, CAUSE_SYSTEMD, "");
                replay->was_started = true;
                break;
        case SERVICE_UNKNOWN:
                break;
        }
}

static void follow_state(struct service_replay *replay, const struct dlock_event *entry)
{
        struct service_state state;

        service_state_parse(entry->detail, &state);
        if (!is_holder(replay, entry->client)) {
                replay->holder = (struct replayed_holder){ .token = entry->token };
                COPY(replay->holder.client, entry->client);
        }
        if (state.phase == SERVICE_STARTING)
                replay->is_supervised = true;
        if (state.phase == SERVICE_STOPPING && !replay->is_supervised)
                note_silent_run(replay);

        note_counts(replay, entry->wall_ms, &state);
        if (state.cause != CAUSE_UNKNOWN)
                note_down(replay, entry->wall_ms, state.cause, state.reason);
        note_phase(replay, entry, &state);
        replay->holder.has_reported = true;
}

/* --- entries --- */

static void follow_preempt(struct service_replay *replay, const struct dlock_event *entry, const char *requester)
{
        struct requester who;
        const bool is_named = requester_parse(requester[0] != '\0' ? requester : entry->detail, &who);

        begin_hold(replay, entry, entry->client, is_named ? who.host : "");
}

static void follow_break(struct service_replay *replay, const struct dlock_event *entry)
{
        struct requester who;

        if (!has_holder(replay) || entry->token != replay->holder.token)
                return;
        if (!replay->is_supervised)
                note_silent_run(replay);
        note_down(replay, entry->wall_ms, CAUSE_BROKEN,
                  requester_find_operator(entry->kind, entry->detail, &who) ? who.note : "");
}

void service_replay_entry(struct service_replay *replay, const struct dlock_event *entry, const char *requester)
{
        const bool is_of_holder = is_holder(replay, entry->client);

        /* A node keeps the entries of operators for longer, so they say nothing about the reach of the history. */
        if (replay->events->since_wall_ms == 0 && !TEXT_IS_ONE_OF(entry->kind, "rule", "break", "evict"))
                replay->events->since_wall_ms = entry->wall_ms;

        if (strcmp(entry->kind, "state") == 0)
                follow_state(replay, entry);
        else if (strcmp(entry->kind, "preempt") == 0)
                follow_preempt(replay, entry, requester);
        else if (TEXT_IS_ONE_OF(entry->kind, "break", "evict"))
                follow_break(replay, entry);
        else if (is_of_holder && TEXT_IS_ONE_OF(entry->kind, "release", "close"))
                end_hold(replay, entry->wall_ms, CAUSE_UNKNOWN);
        else if (is_of_holder && strcmp(entry->kind, "expire") == 0)
                end_hold(replay, entry->wall_ms, CAUSE_EXPIRED);
        else if (strcmp(entry->kind, "expire") == 0)
                replay->expiry_wall_ms = entry->wall_ms;
}

void service_replay_grant(struct service_replay *replay, const struct dlock_event *entry,
                          const struct dlock_change *grant)
{
        /* Such a grant may be far older than the rest of the history. */
        if (replay->events->since_wall_ms != 0)
                begin_hold(replay, entry, grant->owner, grant->host);
}

/* The history may lack the grant to the present holder, but the lock itself has its name. */
static void name_present_holder(struct service_replay *replay, const struct service_host *holder)
{
        struct service_events *events = replay->events;

        if (!is_holder(replay, holder->client) || replay->holder.granted_wall_ms != 0)
                return;
        for (struct service_event *event = events->all; event < events->all + events->count; event++) {
                if (event->from[0] != '\0' || event->kind == SERVICE_EVENT_MOVE)
                        continue;
                COPY(event->from, holder->name);
                COPY(event->host, holder->name);
                if (event->end_index != 0)
                        COPY(event->to, holder->name);
        }
}

void service_replay_finish(struct service_replay *replay, const struct service_host *holder, uint64_t now_wall_ms)
{
        const bool is_unwatched = holder && holder->state.phase == SERVICE_NOT_WATCHED;

        if (is_unwatched && is_holder(replay, holder->client))
                note_silent_run(replay);
        if (replay->standing == REPLAY_DOWN) {
                replay->event.down_ms = time_between(replay->event.wall_ms, now_wall_ms);
                add_event(replay);
        }
        if (holder)
                name_present_holder(replay, holder);
}
