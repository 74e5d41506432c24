/* with_code.h - joins a cluster with an invite code, before the new node runs.
 *
 * The new node dials the member that made the code. If that member is not the leader, the new node then dials the
 * leader. A code for a successor (rejoin.h) names another voter, which is dialled in place of that member.
 *
 * A code has two parts: the first bytes of the hash of the dialled member's public key, and a secret. The member tells
 * the new node the hash of the leader's public key. So the new node knows which key to expect at each step, and sends
 * the secret only to a node that proves that it owns this key. Nobody in between learns the secret. The key is not
 * checked if both nodes are on the same host.
 *
 * If the new node asks twice with the same key, the cluster gives the same answer. So an interrupted join can be
 * repeated. */
#pragma once

#include "base/bytes.h"
#include "base/parse.h"
#include "config/config.h"
#include "dlockd/join/join.h"
#include "format/invite_code.h"
#include "net/tls.h"
#include "replica/message.h"

struct with_code_answer;

struct with_code {
        struct address address; /* the address of the member to dial first */
        struct invite_code code;
        const struct tls_key *key; /* the key of the new node */
        bool only_asks;            /* only ask what the cluster knows about this key; the code then has no secret */
        const struct id128 *incarnation; /* for only_asks: the id of the node's database; NULL: not known */
        const struct join *join;         /* the directories of this host */
        const struct tls_key *former;    /* the key of a node of this host that the new one replaces, or NULL */
        /* Before the code is used up, the leader makes an "offer": a preview of its answer, with the name that the new
         * node would get. This callback returns true to accept the offer. To refuse it, the callback prints the reason
         * and returns false.
         *
         * The buffer "name" has the name that this host has asked for. If it is "", the callback may write a name into
         * it. Leaders of earlier versions make no offer. */
        bool (*accepts)(const struct join *join, const struct with_code_answer *offer,
                        char name[LIMIT_NODE_NAME_BYTES + 1]);
};

struct with_code_answer {
        struct node_message reply; /* usually JOIN_WELCOME; its configuration is copied to "members" */
        struct bytes members;
        struct id128 incarnation;               /* the id of the node's database, as sent in the request */
        char address[LIMIT_ADDRESS_BYTES + 16]; /* where the new node listens; "": on loopback only */
        char local_host[LIMIT_HOST_BYTES + 1];  /* the address of this host that reaches the cluster */
        char member[LIMIT_NODE_NAME_BYTES + 1]; /* the name of the node that has answered */
        char join[LIMIT_ADDRESS_BYTES + 16];    /* the address of that node */
        /* These two are set for WITH_CODE_NO_ADDRESS. "neighbour" has the settings of the node that already listens on
         * the address. Its name is empty if some other program listens there. "problem" is a message for people. */
        struct config neighbour;
        char problem[512];
};

enum with_code_outcome {
        WITH_CODE_DONE,   /* the node is admitted; with only_asks, reply.join has the answer */
        WITH_CODE_FAILED, /* the reason has been printed on stderr */
        /* The node needs a new key, because this one belongs to a removed member or to another member. */
        WITH_CODE_NEW_KEY,
        WITH_CODE_NO_ADDRESS, /* another process of this host listens on the new node's address */
};

/* Asks the cluster, and blocks until it has decided or the time is up. ret_answer->members must be initialized, and the
 * caller frees it. */
enum with_code_outcome with_code_join(const struct with_code *options, struct with_code_answer *ret_answer);
