/* hub_kit.h - nodes in one process, with links over loopback. The test says what the kernel would say of their other
 * ends.
 *
 * Time is what the test says: each round of the loop takes ROUND_MS of it. */
#pragma once

#include <stdbool.h>
#include <stddef.h>

#include "net/owner.h"
#include "net/tls.h"
#include "peer/hub.h"

#define NODES_MAX 3
#define ROUND_MS 10

/* Node i has the id i + 1. */
struct node {
        struct peer_hub *hub; /* NULL: it does not run */
        struct tls_key *key;
        struct peer_hello self;
        char address[32];
        struct digest keys[NODES_MAX]; /* of the members, as this node knows them; null: not known */
        bool is_member[NODES_MAX];     /* the same: all, at first */
        bool dials;                    /* at first */
        bool wants_tls;                /* of newcomers */
        bool heeds_vouchers;           /* of nodes that are no members, whoever signed */
        unsigned ups, downs, losses;   /* reports of the handler */
        unsigned verdicts;             /* that it is removed or outdated, as it believed them */
        unsigned hellos;               /* that it was asked to judge */
        uint64_t sent, received;       /* messages between nodes 0 and 1 */
        struct link_proof proof;       /* of the last hello or join link */
        struct id128 run;              /* the process that it met last */
        bool found;                    /* and whether that was at home */
        char join_end[512];
        unsigned crowded; /* how often it wanted another turn */
        bool joined;
        bool mistaken; /* a member expected another key here */
};

extern struct loop *loop;
extern struct node nodes[NODES_MAX];
extern enum owner_kind owner;     /* of all other ends */
extern uid_t owner_uid;           /* if they are local; -1, at first: the nodes' own */
extern enum peer_meeting meeting; /* what the nodes make of each process; PEER_MEET at first */
extern bool are_at_home;          /* of members that dial a node; at first */
extern bool is_flushed;           /* the nodes end their turns */
extern bool is_quiet;             /* nodes 0 and 1 no longer send messages */
extern uint64_t now;

/* Nodes with keys that nobody knows. */
void start_nodes(size_t count);
void stop_nodes(void);
void learn_key(size_t node, size_t of);
/* A listening socket on loopback, and its address. */
int listen_somewhere(char address[32]);
/* A connection to node 0 from this address of loopback. */
int connect_from(const char *host);
void say(int fd, const void *data, size_t size);
/* The hello of the member with the id 2. */
struct peer_hello member_hello(uint16_t version);
/* Runs the nodes. Once a round, it calls scene with the number of the step, and goes on to the next step when that
 * returns true. */
void play(bool (*scene)(unsigned step), unsigned steps);
/* The current step lasts for this time. */
bool has_lasted(uint64_t ms);
bool is_logged(const char *text);
bool are_linked(void);    /* nodes 0 and 1, at both ends */
bool are_encrypted(void); /* the same */
