/* with_code.h - joins a cluster with an invite code, before the new node runs.
 *
 * Dials the node that made the code, and the leader if that is another one. Goes on only with a node that proves the
 * key which the code begins with, so nobody in between learns the secret. The same key gets the same answer, so an
 * attempt that was cut off can be repeated. */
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
        struct address address; /* of a member */
        struct invite_code code;
        const struct tls_key *key;       /* of the new node */
        bool only_asks;                  /* a query about this key. The code has no secret, so nobody is admitted */
        const struct id128 *incarnation; /* only_asks: of the node that has the key; NULL: not known */
        const struct join *join;         /* the directories of this host */
        const struct tls_key *former;    /* of a node of this host whose place the new one takes; or NULL */
        /* Gets what the cluster would answer, before the code is used. name is the one that the host has asked for, or
         * ""; then it may set one. False: the attempt ends, and it has said why. Leaders of earlier versions make no
         * such offer. */
        bool (*accepts)(const struct join *join, const struct with_code_answer *offer,
                        char name[LIMIT_NODE_NAME_BYTES + 1]);
};

struct with_code_answer {
        struct node_message reply; /* JOIN_WELCOME; its configuration is in members */
        struct bytes members;
        struct id128 incarnation;
        char address[LIMIT_ADDRESS_BYTES + 16]; /* of the new node; "": on the loopback address of its number */
        char local_host[LIMIT_HOST_BYTES + 1];  /* the address of this host that reaches the cluster */
        char member[LIMIT_NODE_NAME_BYTES + 1]; /* the node that let it in, */
        char join[LIMIT_ADDRESS_BYTES + 16];    /* and its address */
        struct config neighbour; /* NO_ADDRESS: the node that listens there; its name "": it is another process */
        char problem[512];       /* NO_ADDRESS: for people */
};

enum with_code_outcome {
        WITH_CODE_DONE,   /* only_asks: there is an answer, in reply.join */
        WITH_CODE_FAILED, /* it has said why on stderr */
        /* the cluster wants another key: this one belongs to a member that was removed, or to another one */
        WITH_CODE_NEW_KEY,
        WITH_CODE_NO_ADDRESS, /* something on this host listens where the new node would */
};

enum with_code_outcome with_code_join(const struct with_code *options, struct with_code_answer *ret_answer);
