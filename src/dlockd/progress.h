/* progress.h - finds out whether this node can get a change committed. Status output and metrics say that there is a
 * majority only if the node can (ADD-ONS.md O10).
 *
 * A node whose disk hangs still answers heartbeats, so that leases survive. The leader then hears from a majority, but
 * may be unable to commit anything. So each node measures how long its own writes take, and tells the members if they
 * hang. An idle voter writes one page now and then, to test its disk. The news of a hung disk may not arrive, so each
 * node also watches for the symptom: it knows of new entries, but applies none of them.
 *
 * The result is for people and monitors, and for the survey before a restore or a recovery (survey.h). No decision
 * about a lock or a leader depends on it. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

struct daemon;

/* Watches a number that should rise: its last value, and for how long it has been stuck at that value. */
struct stall {
        uint64_t seen, lasted_ms;
};

struct node_progress {
        /* ticked_at is the time of the last tick. probe_at is when this node, if it stays idle, next tests its disk. */
        uint64_t ticked_at, probe_at;
        struct stall disk, log; /* they watch the newest durable write, and the applied index */
        char logged[1024];      /* the last log message about hung disks; "": no disk hangs */
        bool has_warned_of_log; /* the present stall of the log has had its warning */
        uint64_t chunk_wait_ms; /* the time left for the next chunk of a snapshot; 0: no snapshot is arriving */
};

/* Updates the measurements, and logs when a disk or the log stalls or recovers. */
void progress_tick(struct daemon *daemon);
/* Call it for each chunk of a snapshot that this node accepts. */
void progress_note_chunk(struct daemon *daemon);
/* Returns true if a chunk has arrived lately. The log then stands still although disks and network work, so no message
 * may blame them. A snapshot that gets stuck does not count. */
bool progress_is_snapshot_arriving(const struct daemon *daemon);
/* Returns true if the disk of the member with the id "node" is known to hang. That member may be this node itself. The
 * disk of another member is known only while that member is linked. */
bool progress_is_disk_hung(const struct daemon *daemon, uint64_t node);
/* Returns true if this voter answers, its disk finishes writes, and its table of locks is not damaged. */
bool progress_is_working(const struct daemon *daemon, uint64_t node);
/* Returns true if this node knows of nothing that keeps a client's change from being committed and answered. Output for
 * people says "majority" only in this case. */
bool progress_can_commit(const struct daemon *daemon);
