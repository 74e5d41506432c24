/* turn_away.h - a node that cannot start, and waits for a repair, tells its clients why it cannot serve them.
 *
 * systemd keeps the sockets open meanwhile. Without an answer, a client would only wait until its timeout. */
#pragma once

/* Waits up to timeout_ms for a client to connect. It then refuses at most one client on each listening socket, so call
 * it in a loop. The parameter "cause" says why the node cannot start. A client on a Unix socket gets that text. A
 * client over TCP is only told to look into the journal of this host. */
void turn_away_clients(const char *cause, int timeout_ms);
