/* joining.h - a node that is not a member asks to become one, with a code (with_code.c) or without (discovery.c).
 *
 * Dials one address at a time, goes on to the leader, and puts each refusal into words. Its owner chooses the addresses
 * and the request, and decides when to give up. */
#pragma once

#include "peer/hub.h"
#include "replica/message.h"

#define JOINING_ADDRESS_BYTES (LIMIT_ADDRESS_BYTES + 16)

struct joining {
        void *context;
        /* Sets at, and pin if the key there is known. False: there is nobody to ask. */
        bool (*choose)(void *context);
        /* The attempt has failed. is_permanent: only a person can mend that. */
        void (*failed)(void *context, const char *reason, bool is_permanent);

        char at[JOINING_ADDRESS_BYTES]; /* the node that is asked */
        struct peer_pin pin;
        bool dialling;
        bool is_chosen;     /* the next attempt goes to at */
        uint64_t now, next; /* next: when to dial, or to give up the attempt */
};

/* Dials when it is time, and ends an attempt that takes too long. */
void joining_tick(struct joining *joining, struct peer_hub *hub, uint64_t now);
/* Ends the attempt, and calls failed. */
void joining_fail(struct joining *joining, const char *reason, bool is_permanent);
/* Ends the attempt. The next one goes to this address at once. key: of the node there; NULL: not known. */
void joining_go_to(struct joining *joining, const char *address, const struct digest *key);

/* For the hub's join_up. True: the node there is in a cluster, and can be asked. */
bool joining_is_up(struct joining *joining, const struct peer_hello *welcome);
void joining_ask(struct peer_hub *hub, const struct node_message *request);
/* For the hub's join_message. True: *ret_reply is the leader's decision. It points into data. */
bool joining_read(struct joining *joining, const void *data, size_t size, struct node_message *ret_reply);
/* Calls joining_fail with the words for a decision that is not a welcome. */
void joining_refused(struct joining *joining, const struct node_message *reply, bool has_code);
/* For the hub's join_down. */
void joining_is_down(struct joining *joining, const char *reason);
