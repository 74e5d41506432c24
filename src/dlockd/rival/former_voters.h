/* former_voters.h - the file in which a rescued node keeps the voters of the cluster that it has replaced. */
#pragma once

#include "replica/replica.h"

/* The replaced cluster may itself come from a rescue. So the list has room for the voters of two old clusters. */
#define FORMER_VOTERS_MAX ((size_t)2 * LIMIT_VOTERS)

/* The content of the file "former-voters": the voters of the cluster that a rescue has replaced.
 * tests/formats/files.txt pins the bytes. */
struct former_voters {
        struct id128 new_cluster;
        char addresses[FORMER_VOTERS_MAX][LIMIT_ADDRESS_BYTES + 1]; /* "": no voter */
        /* Null after a restore, and for the voters of an earlier rescue. A file of version 1.5.0 ends before them. */
        struct digest keys[FORMER_VOTERS_MAX];
};

/* Saves the addresses of the old cluster's voters, during a rescue. "old" is the replica of the old cluster. "own" is
 * the id of the recovered member, which is left out, or 0 for a restore. Returns 0 or -errno. */
int rival_save_voters(const char *directory, struct replica *old, uint64_t own, struct id128 new_cluster);
/* Loads the file. The list is empty if there is none, or if it was not written for this cluster: an interrupted or
 * undone rescue leaves its file behind. */
void rival_load_voters(const char *directory, struct id128 cluster, struct former_voters *ret_former);
