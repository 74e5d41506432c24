/* with_code.h - joins a cluster with an invite code, before the new node runs.
 *
 * It dials the node that made the code, and then the leader if that is another node. The code begins with the key of
 * the first node, and that node tells the leader's key. The secret is sent only to a node that proves the expected key,
 * so nobody in between learns it. The cluster gives the same answer to the same key, so an interrupted attempt can be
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
        struct address address; /* the address of the member that made the code */
        struct invite_code code;
        const struct tls_key *key; /* the key of the new node */
        bool only_asks;            /* only ask what the cluster knows about this key; the code then has no secret */
        const struct id128 *incarnation; /* for only_asks: that of the node with this key; NULL: not known */
        const struct join *join;         /* the directories of this host */
        const struct tls_key *former;    /* the key of a node of this host that the new one replaces, or NULL */
        /* Is called with the leader's offer, which is the answer that the node would get, before the code is used up.
         * name has the name that the host has asked for. If it is "", the callback may set one. To end the attempt, the
         * callback prints the reason and returns false. Leaders of earlier versions make no offer. */
        bool (*accepts)(const struct join *join, const struct with_code_answer *offer,
                        char name[LIMIT_NODE_NAME_BYTES + 1]);
};

struct with_code_answer {
        struct node_message reply; /* usually JOIN_WELCOME; its configuration is copied to "members" */
        struct bytes members;
        struct id128 incarnation;
        char address[LIMIT_ADDRESS_BYTES + 16]; /* where the new node listens; "": the loopback address of its number */
        char local_host[LIMIT_HOST_BYTES + 1];  /* the address of this host that reaches the cluster */
        char member[LIMIT_NODE_NAME_BYTES + 1]; /* the name of the node that admitted the new one */
        char join[LIMIT_ADDRESS_BYTES + 16];    /* the address of that node */
        struct config neighbour; /* NO_ADDRESS: the node that listens there; no name: another program does */
        char problem[512];       /* NO_ADDRESS: a message for people */
};

enum with_code_outcome {
        WITH_CODE_DONE,   /* the node is admitted; with only_asks, reply.join has the answer */
        WITH_CODE_FAILED, /* the reason has been printed on stderr */
        /* The node needs a new key, because this one belongs to a removed member or to another member. */
        WITH_CODE_NEW_KEY,
        WITH_CODE_NO_ADDRESS, /* another process of this host listens on the new node's address */
};

enum with_code_outcome with_code_join(const struct with_code *options, struct with_code_answer *ret_answer);
