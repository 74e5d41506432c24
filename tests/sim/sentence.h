/* sentence.h - the sentences of scenarios, in one list for each thing that they are about.
 *
 * In a pattern N and M are nodes, C and D clients, L is a lock, W a word, # a number. */
#pragma once

#include "sim.h"

struct words {
        struct sim_node *n, *m;
        struct sim_client *c, *d;
        unsigned lock;
        const char *word;
        uint64_t number;
};

struct sentence {
        const char *pattern;          /* NULL: the list ends here */
        enum { DO, UNTIL, NOW } mode; /* do it; wait until it is so; it must be so now */
        bool (*say)(struct sim *sim, const struct words *words);
};

extern const struct sentence sentences_node[], sentences_net[], sentences_client[], sentences_admission[],
        sentences_rules[], sentences_job[], sentences_due[], sentences_state[], sentences_fixed[], sentences_damage[],
        sentences_reason[], sentences_shown[];

/* Lets the node take what a client has just asked. Returns true. */
bool asked(struct sim *sim, const struct sim_node *node);

/* NULL: it is down. */
struct raft *raft_of(const struct sim_node *node);
/* As the leader knows it; NULL: it is no member, or nobody leads. */
const struct raft_member *member_of(struct sim *sim, const struct sim_node *node);
