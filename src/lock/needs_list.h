/* needs_list.h - derives from the records of needs.h what a host must have, and finds what it lacks.
 *
 * For a service, that is simply the record of its work. A job has no holder that its list could follow, so the names
 * come from one of its hosts (ADD-ONS.md J3): the one that has all the names of the most hosts. If that leaves a
 * choice, it is the one whose names have been unchanged longest:
 *
 *   web1       web2       web3, the last to change    list       barred
 *   DB         DB         (nothing)                   DB         web3, which may have been reinstalled
 *   DB         DB         CACHE DB                    CACHE DB   web1 and web2, until they have CACHE too
 *   DB         DB         DATABASE                    DB         web3, until most hosts have renamed it
 *   CACHE DB   DB         DBB                         CACHE DB   web2 and web3
 *
 * So some host always has all the names, and a name leaves the list when no host has it any more.
 * Only hosts that have the job's timer count. The record of any other host is left over, and is ignored. */
#pragma once

#include "lock/job.h"
#include "lock/needs.h"

/* The texts belong to the table, as in struct lock_needs_view. */
struct lock_needs_list {
        struct lock_needs_view names;  /* the record that has the names; if there is none, its texts are "" */
        struct lock_needs_view values; /* the record that has the edition; its edition is 0 if any will do */
};

/* hosts are those of the job with this name. They are none for a service. */
struct lock_needs_list lock_needs_derive_list(const struct lock_table *table, const struct lock_name *lock,
                                              const struct lock_job_hosts *hosts);

struct lock_needs_lack {
        char name[LIMIT_UNIT_BYTES + 1]; /* "": the host has all names, but another edition */
        const char *listed_by;           /* a host that has it */
        uint64_t since_age_ms;
};

/* Returns true if the record of this host shows that it lacks something. Returns false if the host has no record.
 */
bool lock_needs_find_lack(const struct lock_table *table, const struct lock_name *lock,
                          const struct lock_needs_list *list, const struct lock_job_host *host,
                          struct lock_needs_lack *ret_lack);
