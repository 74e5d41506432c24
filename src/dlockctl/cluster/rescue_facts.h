/* rescue_facts.h - what dlockd tells "dlockctl recover" and "dlockctl restore" about a database or a backup. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

/* The strings are phrases (base/phrase.h), and are never NULL. */
struct rescue_facts {
        /* The data. */
        const char *cluster;           /* its id, or "" if there is no data that can be read */
        const char *name;              /* of the node that wrote it */
        uint64_t term, entry, wall_ms; /* the term, the index and the time of the last entry of the log */
        uint64_t locks;
        uint64_t members;
        uint64_t guests_and_witnesses;
        bool damaged;
        bool unchecked;   /* a backup has no checksum that can be compared */
        bool was_rescued; /* a recovery or restore has made this cluster */
        bool grants_wait; /* that cluster still grants no lock */

        /* The node. It needs no rescue only if it can go on by itself: it is the only voter, its data is not damaged,
         * and it cannot repeat tokens. */
        bool needs_rescue;
        bool node_runs;
        bool has_trusted_key; /* the old members would believe its news of a new cluster */

        /* The cluster that would be made from the data. */
        uint64_t tokens_above;
        uint64_t grants_after_ms;

        /* dlockd also asks the other members. Each of these names one, such as "follower-1 on web2", or is "". */
        const char *running_member;
        const char *member_with_majority;
        const char *member_in_new_cluster;
        const char *newer_member;

        const char *silent; /* all members that gave no answer */
        bool enough_voters; /* this node and the voters that have answered are a majority */
};

/* Parses the output of "dlockd --facts". A missing line gives 0 or "", because an older dlockd prints fewer. */
struct rescue_facts rescue_facts_parse(const char *output);

/* Compares the logs of two nodes of one cluster, as Raft does. */
bool rescue_facts_are_newer(const struct rescue_facts *facts, const struct rescue_facts *other);
