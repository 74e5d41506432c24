/* joining.h - a node that is not a member asks to become one, with a code (with_code.c) or without (discovery.c).
 *
 * The node makes one attempt after the other. An attempt dials one address, and sends the request to join. If the node
 * at that address is not the leader, it replies with the leader's address if it knows one, and the next attempt goes
 * there.
 *
 * This module times the attempts, and turns a refusal into a message for people. Its caller does the rest. The caller
 * chooses the addresses and decides when to give up, in the callbacks choose() and failed(). The caller also builds the
 * request, and passes on the events of the hub (peer/hub.h), which owns the connection. */
#pragma once

#include "peer/hub.h"
#include "replica/message.h"

#define JOINING_ADDRESS_BYTES (LIMIT_ADDRESS_BYTES + 16)

struct joining {
        void *context;
        /* Chooses the node to ask next. It sets the field "at". If it knows which key that node must have, it also sets
         * the field "pin". Returns false if there is nobody to ask. */
        bool (*choose)(void *context);
        /* Is called when an attempt has failed. is_permanent means that only a person can remove the cause. */
        void (*failed)(void *context, const char *reason, bool is_permanent);

        char at[JOINING_ADDRESS_BYTES]; /* the address of the node that is asked */
        /* Says which public key the dialled node must have: the first pin.size bytes of the key's hash. If pin.size is
         * 0, any key will do. The key is checked after the TLS handshake. A connection within this host normally uses
         * no TLS, and then no key is checked. */
        struct peer_pin pin;
        /* True while an attempt is running. */
        bool dialling;
        bool is_chosen;     /* the next attempt goes to "at", without a call of choose */
        uint64_t now, next; /* next: when to dial, or when to give up the running attempt */
};

/* Dials when it is time, and ends an attempt that takes too long. */
void joining_tick(struct joining *joining, struct peer_hub *hub, uint64_t now);
/* Ends the attempt, and calls the callback failed(). */
void joining_fail(struct joining *joining, const char *reason, bool is_permanent);
/* Ends the attempt. The next attempt goes to the given address at once. "key" is the hash of the public key that the
 * node there must have, or NULL if that is not known. */
void joining_go_to(struct joining *joining, const char *address, const struct digest *key);

/* Call it from the hub's callback join_up. "welcome" is the first message of the dialled node. Returns true if that
 * node is in a cluster, and can be asked. If the node is in no cluster, this function ends the attempt. */
bool joining_accept_welcome(struct joining *joining, const struct peer_hello *welcome);
/* Sends the request to the dialled node. */
void joining_ask(struct peer_hub *hub, const struct node_message *request);
/* Call it from the hub's callback join_message. Returns true if the message is the leader's decision, or a redirect to
 * the leader (JOIN_ELSEWHERE), which the caller follows with joining_go_to. The pointers in *ret_reply point into the
 * buffer "data". For any other message, this function ends the attempt and returns false. */
bool joining_read(struct joining *joining, const void *data, size_t size, struct node_message *ret_reply);
/* Calls joining_fail with a message that explains the leader's refusal. has_code says whether the request had an invite
 * code, because the advice depends on that. */
void joining_refused(struct joining *joining, const struct node_message *reply, bool has_code);
/* Call it from the hub's callback join_down. */
void joining_on_down(struct joining *joining, const char *reason);
