/* announce.h - lets an alarm program, such as mail, announce what has changed, once for the whole cluster.
 *
 * The cluster remembers which problems a program has announced ("told"). A message is due if the present problems
 * differ from these, or if they have lasted so long that people need a reminder.
 *
 * All hosts find the same difference, but only one should send it. So a host takes the program's lock, compares again,
 * sends, and records what it has told. If it fails, the next host still finds the difference (ADD-ONS.md N1).
 *
 * The program's lock is also a job, and each message is recorded as a run of it. So the cluster knows who has sent the
 * last message, when that was, and whether the program has failed. */
#pragma once

#include "dlockctl/tool.h"
#include "problem_cache.h"

/* Sends a message if one is due. It needs a majority, and may drop the cache. Returns an exit status: EXIT_YES if
 * nothing was due or all went well. Any failure has been printed. */
int announce_changes(const struct tool *tool, const char *program, struct problem_cache *cache);
/* Records a test message as a successful run. If the program was listed as failing, this ends that problem. It also
 * lets "dlockctl join" name the program to a new host. Failures are ignored. */
void announce_record_test(const struct tool *tool, const char *program);
