/* tunnel.h - a connection to a node through ssh(1), which runs "dlockctl relay" on the host of a member.
 *
 * The program must not notice that the library has started processes. So there is a helper process in between:
 *
 *   program
 *   +- dlock-tunnel
 *      +- ssh
 *
 * A child normally has SIGCHLD as its "exit signal", which its parent gets when the child ends. dlock-tunnel is created
 * without an exit signal, so neither wait(2) nor SIGCHLD reports it to the program. dlock-tunnel never calls exec,
 * because that would restore the exit signal. It calls setsid(2), so the signals of the terminal do not reach it. It
 * kills ssh when the program ends or shuts the socket down. */
#pragma once

#include <stdbool.h>
#include <sys/types.h>

#include "base/parse.h"

#define TUNNEL_PROBLEM_BYTES 240

struct tunnel {
        pid_t pid;  /* the pid of dlock-tunnel; 0: there is no tunnel */
        int errors; /* a file in memory, with the standard error of ssh */
};

enum tunnel_failure {
        TUNNEL_DOWN,    /* the host or its node is not there, or the reason is unknown */
        TUNNEL_DROPPED, /* sshd runs, but has dropped the login, as it does above its limit MaxStartups */
        TUNNEL_REFUSED, /* another attempt would fail in the same way */
};

/* Parses "[user@]host[:port]". If the text is invalid, it returns false and leaves *ret_address unchanged. */
bool tunnel_parse(const char *text, struct address *ret_address);
/* Starts ssh. If may_share is true, ssh may use an open connection of the user's ControlMaster. Returns a socket or
 * -errno. -ENOENT means that ssh is not installed. -EPERM means that the program has more rights than its user, as a
 * setuid program does. */
int tunnel_open(struct tunnel *tunnel, const struct address *address, bool may_share);
/* Ends the tunnel of this socket. Returns the kind of its failure, and writes a line about it into the buffer
 * "problem". */
enum tunnel_failure tunnel_end(struct tunnel *tunnel, int socket, char problem[TUNNEL_PROBLEM_BYTES]);
