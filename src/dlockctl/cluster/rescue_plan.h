/* rescue_plan.h - what "dlockctl recover" and "dlockctl restore" will do on this host.
 *
 * Both commands are a "rescue": a cluster has lost its majority for good, and one node of this host begins a new one
 * from old data. That data is the "source": the node's own database in a recovery, and a backup in a restore. The new
 * cluster grants no lock until the old leases have expired, which is called the "wait". The fencing tokens of its locks
 * must be higher than all earlier ones. A token is the index of an entry of the log.
 *
 * After an interruption, the user repeats the command. If the new cluster exists by then, it must be kept, because it
 * may have granted locks (SAFETY.md B2). After a recovery, the database itself shows that. A restore must also know
 * which backup was used, so it writes a "note" before it replaces the database.
 *
 * A struct rescue_request has the command line. Its "backup" is NULL in a recovery, and its grants_after_ms is -1
 * without --grants-after.
 *
 * A host can have several nodes, each with a number. Nobody frees the strings (base/phrase.h). */
#pragma once

#include "node.h"
#include "rescue_facts.h"

enum rescue_action {
        RESCUE_MAKE_CLUSTER,
        RESCUE_KEEP_CLUSTER, /* an earlier attempt has made it */
        RESCUE_CHANGE_WAIT,  /* the same, but it still grants nothing, and gets the time of --grants-after */
};

struct rescue_plan {
        enum rescue_action action;
        struct node_settings node;  /* the node that begins the new cluster */
        struct address peers;       /* where it will listen for other nodes */
        bool moves_node;            /* that is a new address */
        struct rescue_facts local;  /* about its present database */
        struct rescue_facts source; /* about the data that the new cluster begins with */
        uint64_t token_floor;       /* for a restore: all new tokens must be higher */
        bool ends[UNITS_NODES];     /* by number: the other nodes of this host, which must be disabled */
};

/* Changes nothing. Exits with a message if the rescue is impossible or needless. */
struct rescue_plan rescue_make_plan(const struct rescue_request *request);

/* Writes the note of a restore, or exits with a message. */
void rescue_write_note(const struct rescue_plan *plan);
