/* turn_away.h - a node that cannot start, and waits for a repair, tells its clients why it cannot serve them.
 *
 * systemd keeps the sockets open meanwhile. Without an answer, a client would only wait until its timeout. */
#pragma once

/* Waits up to timeout_ms for clients, and refuses one on each socket. Only clients on a Unix socket learn the cause. */
void turn_away_clients(const char *cause, int timeout_ms);
