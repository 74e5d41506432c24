/* rescue.h - what "dlockctl recover" and "dlockctl restore" will do on this host. All texts are phrases.
 *
 * rescue_plan.c finds that out and shows it, and changes nothing. rescue.c carries it out. */
#pragma once

#include "node.h"

/* A restore leaves this file in the directory of the settings. Its lines name the "backup", the "number" of the
 * node, and the token above which the new cluster began ("tokens_above"). */
#define RESCUE_NOTE "restored"

struct rescue_options {
        int64_t grants_after_ms; /* -1: not given */
        uint64_t tokens_above;
        bool yes;
};

/* The output of "dlockd --facts" about a database or a backup. A missing line gives 0 or "", because an older
 * dlockd prints fewer. */
struct rescue_facts {
        const char *cluster; /* "": there is no database that can be read */
        const char *name;    /* of the node that wrote the data */
        /* dlockd also asks the other members. Each of these names one, such as "follower-1 on web2", or is "". */
        const char *running_member, *member_with_majority, *member_in_new_cluster, *newer_member;
        const char *silent; /* the members that gave no answer */
        /* term, entry and wall_ms describe the last entry of the log. */
        uint64_t term, entry, wall_ms, locks, tokens_above, grants_after_ms, members, guests_and_witnesses;
        /* needs_rescue is false only if the node can go on by itself: it is the only voter, its data is not damaged,
         * and it cannot repeat tokens. enough_voters: this node and the voters that have answered are a majority. */
        bool node_runs, needs_rescue, damaged, unchecked, grants_wait, was_rescued, enough_voters, has_trusted_key;
};

struct rescue {
        const struct tool *tool;
        const char *backup;  /* NULL: a recovery */
        const char *address; /* as it was typed; NULL: the node keeps its own */

        const struct rescue_options *options;
        struct node_settings node;  /* the node that begins the new cluster */
        bool has_chosen_node;       /* "node" was chosen among the existing nodes of this host */
        bool is_new_host;           /* a restore has found neither a node to choose nor RESCUE_NOTE */
        bool ends[UNITS_NODES];     /* the other nodes that have a database or can start */
        struct address peers;       /* where the chosen node will listen */
        struct rescue_facts source; /* about the data that the new cluster begins with */
        struct rescue_facts local;  /* about the present database of the node */
        uint64_t token_floor;       /* for a restore: all new tokens must be higher */
        bool is_repeated;           /* an earlier attempt has made the new cluster */
        bool sets_new_wait;         /* that cluster still grants nothing, and gets the time of --grants-after */
};

/* Names the backup by its cluster and its last entry. */
const char *rescue_name_backup(const struct rescue *rescue);
/* Runs dlockd for the node with the options of the command, as program_run does. backup may be NULL.
 * task: "--facts" or "--accept-loss". */
int rescue_run_dlockd(const struct rescue *rescue, unsigned number, const char *backup, const char *task,
                      const char **ret_output);

/* Reads the fields "tool", "backup" and "address", and fills all others. A refusal ends the command. */
void rescue_make_plan(struct rescue *rescue);
/* The command gives the node another address. */
bool rescue_moves_node(const struct rescue *rescue);
void rescue_show_plan(const struct rescue *rescue);
