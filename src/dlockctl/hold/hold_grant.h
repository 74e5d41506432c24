/* hold_grant.h - what "dlockctl hold" does between the grant of its lock and the start of its service. */
#pragma once

#include "dlock.h"

struct hold; /* the whole state of the command (hold.h) */

enum grant_result {
        GRANT_IN_USE,      /* the lease is being renewed, and the service may start */
        GRANT_DECLINED,    /* somebody has stopped the service, the node cannot tell that, or a better host waits */
        GRANT_NOT_RENEWED, /* the renewals could not begin, and a message has said why */
        GRANT_UNUSABLE,    /* a signal has come, the lease is lost already, or a file cannot be written */
};

/* After any result but GRANT_IN_USE, the caller must release the grant. */
enum grant_result hold_use_grant(struct hold *hold, const struct dlock_answer *answer);
void hold_release_grant(struct hold *hold, uint32_t timeout_ms);
/* Creates hold->hold from a granted request or renewal. The caller frees it. Returns 0 or -errno. */
int hold_begin_renewals(struct hold *hold, const struct dlock_answer *answer);
