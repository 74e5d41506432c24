/* service_replay.h - turns the history of a service's lock into events (service_events.h). It sends no request.
 *
 *   entry                             the service   the event
 *   grant to web1, web1 running       up
 *   web1 stopping                     down          begins; its cause is not known yet
 *   web1 stopping, cause=drain        down          has the cause "drain"
 *   web1 releases, grant to web3      down
 *   web3 releases, grant to web2      down          web3 has only passed the lock on
 *   web2 starting                     down
 *   web2 running                      up            ends: a move from web1 to web2
 *
 * The history may begin anywhere, because nodes trim it. A holder whose grant is missing has no name, and is taken to
 * have run the service until then. */
#pragma once

#include "report/service_events.h"

struct service_host;

struct replayed_holder {
        uint64_t token;
        char client[DLOCK_CLIENT_MAX + 1]; /* "": there is no holder, or none is known */
        char host[LIMIT_HOST_BYTES + 1];
        uint64_t granted_wall_ms; /* 0: the grant is older than the history */
        bool has_reported;        /* it has sent a state. Only then do the next two count */
        uint64_t crashes, relapses;
};

enum replayed_standing {
        REPLAY_UNKNOWN, /* nothing is known yet */
        REPLAY_NEW,     /* it has not worked yet, so its first start is no event */
        REPLAY_UP,
        REPLAY_DOWN, /* the field "event" describes that */
};

/* The caller sets the first three fields, and zeroes the others. */
struct service_replay {
        struct service_events *events; /* gets the result */
        service_event_filter *filter;
        const void *context;

        enum replayed_standing standing;
        struct replayed_holder holder;
        bool is_supervised; /* some holder has reported a start, so each reports when the service works */
        bool was_paused;    /* the service has not been seen to work since a pause */
        struct service_event event;
        bool was_started;        /* during that event */
        uint64_t expiry_wall_ms; /* of the last lease, while no holder is known; 0: none */
};

/* requester is the result of dlock_answer_requester() for the entry. */
void service_replay_entry(struct service_replay *replay, const struct dlock_event *entry, const char *requester);
/* The entry, which was replayed last, has given the lock to a waiter. */
void service_replay_grant(struct service_replay *replay, const struct dlock_event *entry,
                          const struct dlock_change *grant);
/* Call this last, with the present holder or nullptr. It adds an event that still lasts. */
void service_replay_finish(struct service_replay *replay, const struct service_host *holder, uint64_t now_wall_ms);
