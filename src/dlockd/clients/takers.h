/* takers.h - finds the users who have recently asked for the locks of one rule. They are called "takers".
 *
 * A rule says who may acquire one lock, or all locks with a certain prefix. Before an operator changes it, a
 * preview shows whom that would lock out (preview.h). The takers come from three sources, in this order:
 *
 *   1. the newest entries of the log, which has one entry for each request that got a lock or began to wait for one
 *   2. the holds and waiters in the table of locks, whose entries may be older
 *   3. the "periods" in that table, which record who last got a lock that is granted only once in a certain time
 *
 * A request is known by the index of its entry, so that none is counted twice. A "principal" is a user together with
 * its host, such as "uid:1000@web1.1a2b3c4d". The "replica" is this node's copy of the table and the members. */
#pragma once

#include "lock/rules.h"
#include "replica/replica.h"
#include "store/store.h"

/* Any further takers are ignored. */
#define TAKERS_MAX 1024

/* If a user has asked through several nodes, there is one taker for each node. */
struct taker {
        struct principal principal;
        struct lock_asker asker; /* how its requests arrive; asker.node is 0 if the node is not known */
        /* How often the user has asked, how many of the locks it holds now, and when it last asked. */
        uint64_t requests, holds, last_wall_ms;
};

struct takers {
        struct lock_name rule_name;
        uint64_t first_read, last_read; /* the indexes of the log that were read so far */
        uint64_t last_wanted;
        size_t records_read; /* from the table */
        size_t count;
        struct taker all[TAKERS_MAX];
};

/* *takers must be zeroed before. "applied" is the last index of the log that this node has applied. */
void takers_init(struct takers *takers, const struct lock_name *rule_name, uint64_t applied);
/* Counts the page of the log that follows takers->last_read. Returns true if another page is needed. */
bool takers_count_log(struct takers *takers, const struct replica *replica, const struct store_event *page);
/* Counts the table, and finds the node of each taker. Call it once, after the log. */
void takers_finish(struct takers *takers, const struct replica *replica);
