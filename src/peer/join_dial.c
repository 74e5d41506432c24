/* join_dial.c - the state of the one attempt to reach a join address. */
#include "peer/join_dial.h"

#include <stdio.h>

#include "peer/internal.h"

void hub_dial_join_if_due(struct peer_hub *hub)
{
        struct join_dial *join = &hub->join;

        if (!join->is_due)
                return;

        const struct dial_result result = hub_connect(hub, join->address, /* fallback_host= */ "");
        join->link = result.link;
        join->error = result.error;
        switch (result.outcome) {
        case DIAL_STARTED:
                join->is_due = false;
                join->link->for_join = true;
                break;
        case DIAL_LOOKS_UP_NAME:
                break;
        case DIAL_FAILED:
                join->is_due = false;
                hub->handler.join_down(hub->handler.context, result.reason);
                break;
        }
}

void peer_hub_join(struct peer_hub *hub, const char *address, const struct peer_pin *pin)
{
        struct join_dial *join = &hub->join;

        if (join->link)
                hub_close_link(TAKE_POINTER(join->link), /* reason= */ NULL);
        (void)snprintf(join->address, sizeof(join->address), "%s", address ? address : "");
        join->pin = pin ? *pin : (struct peer_pin){ .size = 0 };
        join->wants_tls = join->pin.always_encrypts;
        join->is_due = address != NULL;
        join->error = 0;
        hub_dial_join_if_due(hub);
}

int peer_hub_join_error(const struct peer_hub *hub)
{
        return hub->join.error;
}

void join_dial_stop(struct join_dial *join)
{
        join->link = NULL;
        join->is_due = false;
}

bool join_dial_release(struct join_dial *join, const struct peer_link *link)
{
        if (join->link != link)
                return false;
        join->link = NULL;
        return true;
}

void join_dial_note_error(struct join_dial *join, const struct peer_link *link, int error)
{
        if (join->link == link)
                join->error = error;
}

void join_dial_retry_with_tls(struct join_dial *join)
{
        join->link = NULL;
        join->is_due = true;
        join->wants_tls = true;
}

bool join_dial_take_tls_request(struct join_dial *join)
{
        const bool wants_tls = join->wants_tls;

        join->wants_tls = false;
        return wants_tls;
}
