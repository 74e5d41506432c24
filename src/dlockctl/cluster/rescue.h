/* rescue.h - what "dlockctl recover" and "dlockctl restore" will do on this host. All texts are phrases.
 *
 * rescue_plan.c finds that out and shows it, and changes nothing. rescue.c carries it out. */
#pragma once

#include "node.h"

/* In the directory of the settings. It says which backup the last restore has used: see rescue.c. */
#define RESCUE_NOTE "restored"

struct rescue_options {
        int64_t grants_after_ms; /* -1: not given */
        uint64_t tokens_above;
        bool yes;
};

/* The output of "dlockd --facts" about a database or a backup. Each field has the name of its line. A missing line
 * gives 0 or "", because an older dlockd prints fewer. */
struct rescue_facts {
        const char *cluster; /* "": there is no database that can be read */
        const char *name;    /* of the node that wrote the data */
        /* Each names a member that runs without a majority, works with one, is in a new cluster, or has newer data. */
        const char *runs, *works, *succeeded, *newer;
        const char *silent; /* the members that gave no answer */
        uint64_t term, entry, wall_ms, locks, tokens_above, grants_after_ms, members, guests_and_witnesses;
        bool node_runs, needed, damaged, unchecked, waits, was_rescued, enough_voters, has_trusted_key;
};

struct rescue {
        const struct tool *tool;
        const char *backup;  /* NULL: a recovery */
        const char *address; /* as it was typed; NULL: the node keeps its own */

        struct node_settings node; /* that begins the new cluster */
        bool ends[UNITS_NODES];    /* the other nodes that have a database or can start */
        struct address peers;      /* where it will listen */
        struct rescue_facts facts; /* about the source of the new cluster */
        struct rescue_facts own;   /* about the present database of the node */
        uint64_t tokens_above;
        bool is_made;      /* an earlier attempt has made the new cluster */
        bool changes_wait; /* that cluster still grants nothing, and gets the time of --grants-after */
};

/* Names the backup by its cluster and its last entry. */
const char *rescue_name_backup(const struct rescue *rescue);
/* Runs dlockd for the node with the options of the command, as program_run does. backup may be NULL.
 * task: "--facts" or "--accept-loss". */
int rescue_run_dlockd(const struct rescue *rescue, unsigned number, const char *backup, const char *task,
                      const char **ret_output);

/* Fills the fields from node on. A refusal ends the command. */
void rescue_make_plan(struct rescue *rescue);
/* The command gives the node another address. */
bool rescue_moves_node(const struct rescue *rescue);
void rescue_show_plan(const struct rescue *rescue);
