/* top.h - dlockctl top and metrics, which show what the nodes count.
 *
 * Once a second, top.c calls top_ask(), which sends requests to the nodes. That is called a "round" here, and is no
 * round of Raft. top_hear() puts the answers into struct top (top_poll.h). A "server" is a connection to one node. The
 * first one is the main server, which is asked about the whole cluster. The others tell only their own load.
 *
 * top_show.c draws the result on the terminal of top_screen.c. samples.c reads a node's metrics, also for metrics.c. */
#pragma once

#include "top_poll.h"

/* --- top_show.c and top_json.c --- */

/* width, lines: of the terminal; 0: no limit. */
void top_show(const struct top *top, int width, int lines);
void top_put_json(const struct top *top);
