/* rescue_facts.h - runs dlockd for "dlockctl recover" and "dlockctl restore", and parses what it tells them about a
 * database or a backup. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

struct tool;

/* The command line. */
struct rescue_request {
        const struct tool *tool;
        const char *backup;      /* the file to restore, or NULL for a recovery */
        const char *address;     /* as it was typed, or NULL if the node keeps its own */
        int64_t grants_after_ms; /* --grants-after, or -1 */
        uint64_t tokens_above;   /* --tokens-above, or 0 */
};

enum rescue_task {
        RESCUE_PRINT_FACTS, /* change nothing */
        RESCUE_WRITE_DATABASE,
};

/* These run "dlockd --recover" and "dlockd --restore" for the node with this number, and return 0 if it succeeds.
 * ret_output may be NULL. */
int rescue_run_recover(const struct rescue_request *request, unsigned number, enum rescue_task task,
                       const char **ret_output);
int rescue_run_restore(const struct rescue_request *request, unsigned number, uint64_t token_floor,
                       enum rescue_task task, const char **ret_output);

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

/* Parses the output of "dlockd --facts". A missing line gives 0 or "". */
struct rescue_facts rescue_facts_parse(const char *output);

/* Compares the logs of two nodes of one cluster, as Raft does. */
bool rescue_facts_are_newer(const struct rescue_facts *facts, const struct rescue_facts *other);

/* Returns false if there is no data that can be read. */
bool rescue_facts_have_data(const struct rescue_facts *facts);
