/* lost_host.h - holds without a lease whose host is gone. dlock frees no such lock by itself, so a person must. */
#pragma once

#include "report/members.h"

enum host_presence {
        PRESENCE_HERE,    /* the host is not known to be gone, or the hold has a lease */
        PRESENCE_MISSING, /* no node of the host is connected, but that may be a reboot */
        PRESENCE_AWAY,    /* the same, for five minutes */
        PRESENCE_REMOVED,
};

struct lost_host {
        enum host_presence presence;
        uint64_t absent_ms; /* only with AWAY */
};

/* members must have their links. */
struct lost_host lost_host_find(const struct members *members, const struct dlock_row *hold);
/* A phrase such as "web3 has been away for 6 min". NULL: the host is here, or only missing. */
const char *lost_host_describe(struct lost_host lost, const struct dlock_row *hold);
/* A phrase with the command that ends the hold. */
const char *lost_host_break_command(const struct dlock_row *hold);
