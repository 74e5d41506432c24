/* join_memory.h - keeps the clusters that root remembers, until "dlockctl join" has succeeded.
 *
 * libdlock saves which cluster has answered a user, and then refuses the nodes of any other. The command must ask the
 * nodes of this host, whichever cluster they are in. But a refused join must not make root forget (SAFETY.md K10). */
#pragma once

#include "dlockctl/tool.h"

/* From now on, the handles of this process neither read nor save a cluster. */
void join_memory_hide(void);

/* These end that, once "dlock" has reached a member. The first forgets all clusters. The second does so only if root
 * would refuse this one. */
void join_memory_forget(struct dlock *dlock);
void join_memory_forget_other(struct dlock *dlock, const char *cluster);
