/* join_here.h - the first step of "dlockctl join ADDRESS CODE": is this host in the cluster of the code already?
 *
 * The "local node" is the one that serves the clients of this host. The "named host" is the one at ADDRESS.
 * A "trial" is a test cluster whose nodes all listen on loopback. */
#pragma once

#include "join.h"
#include "join_local.h"

enum join_verdict {
        JOIN_HERE_UNKNOWN,   /* neither of the following is certain, so the caller must ask the named host */
        JOIN_HERE_MEMBER,    /* a working member of the code's cluster runs here, so there is nothing to do */
        JOIN_HERE_NO_MEMBER, /* a node runs here, but it is no working member of the code's cluster */
};

/* What is known about the local node. Nobody frees the strings (base/phrase.h). */
struct join_here {
        enum join_verdict verdict;
        const char *cluster;   /* the id of its cluster, or "" if no node answers */
        bool links_other_host; /* it is known to be linked to a member on another host */
        bool is_trial;         /* its cluster is known to be a trial */

        /* These two are set only for JOIN_HERE_MEMBER. */
        struct join_member member;
        bool votes;
};

/* "cluster" is what the local node has said. This may ask it more, and the named host too. It changes nothing, and
 * never exits. */
struct join_here join_judge_here(const struct join_request *request, const struct local_cluster *cluster);
