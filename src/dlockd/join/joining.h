/* joining.h - a node that is not a member asks to become one, with a code (with_code.c) or without (discovery.c).
 *
 * An attempt dials one address, and sends the request. If the node there does not lead, it names the leader, and the
 * next attempt goes to that address. A refusal is turned into a message for people. The caller supplies two callbacks,
 * with which it chooses the addresses and decides when to give up. It also writes the request, and passes on the events
 * of its hub. */
#pragma once

#include "peer/hub.h"
#include "replica/message.h"

#define JOINING_ADDRESS_BYTES (LIMIT_ADDRESS_BYTES + 16)

struct joining {
        void *context;
        /* Chooses the node to ask next. It sets "at", and also "pin" if it knows which key that node must prove.
         * Returns false if there is nobody to ask. */
        bool (*choose)(void *context);
        /* Is called when an attempt has failed. is_permanent means that only a person can remove the cause. */
        void (*failed)(void *context, const char *reason, bool is_permanent);

        char at[JOINING_ADDRESS_BYTES]; /* the address of the node that is asked */
        struct peer_pin pin;
        bool dialling;
        bool is_chosen;     /* the next attempt goes to "at", without a call of choose */
        uint64_t now, next; /* next: when to dial, or when to give up the running attempt */
};

/* Dials when it is time, and ends an attempt that takes too long. */
void joining_tick(struct joining *joining, struct peer_hub *hub, uint64_t now);
/* Ends the attempt, and calls failed. */
void joining_fail(struct joining *joining, const char *reason, bool is_permanent);
/* Ends the attempt. The next one goes to this address at once. key is the key that the node there must prove, or NULL
 * if it is not known. */
void joining_go_to(struct joining *joining, const char *address, const struct digest *key);

/* Call it from the hub's callback join_up. Returns true if the dialled node is in a cluster, and can be asked. */
bool joining_is_up(struct joining *joining, const struct peer_hello *welcome);
void joining_ask(struct peer_hub *hub, const struct node_message *request);
/* Call it from the hub's callback join_message. Returns true if the message is the leader's decision, which is then in
 * *ret_reply and points into data. Otherwise it has ended the attempt, and another one follows. */
bool joining_read(struct joining *joining, const void *data, size_t size, struct node_message *ret_reply);
/* Calls joining_fail with a message that explains the leader's refusal. */
void joining_refused(struct joining *joining, const struct node_message *reply, bool has_code);
/* Call it from the hub's callback join_down. */
void joining_is_down(struct joining *joining, const char *reason);
