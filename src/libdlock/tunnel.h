/* tunnel.h - a connection through ssh(1), which runs "dlockctl relay" on a member.
 *
 *   program
 *    +- dlock-tunnel    Has no exit signal, so wait(2) and SIGCHLD do not report it. It never calls exec, which would
 *        +- ssh         give it one. It has a session of its own, and kills ssh when the program or the socket ends.
 */
#pragma once

#include <stdbool.h>
#include <sys/types.h>

#include "base/parse.h"

#define TUNNEL_PROBLEM_BYTES 240

struct tunnel {
        pid_t pid;  /* of dlock-tunnel; 0: there is none */
        int errors; /* a file in memory, with the standard error of ssh */
};

enum tunnel_failure {
        TUNNEL_DOWN,    /* the host or its node is not there, or the reason is unknown */
        TUNNEL_DROPPED, /* sshd is there, but has dropped the login, as it does beyond its MaxStartups */
        TUNNEL_REFUSED, /* it would fail in the same way again */
};

/* text: "[user@]host[:port]". False: *ret_address is untouched. */
bool tunnel_parse(const char *text, struct address *ret_address);
/* Starts ssh. may_share: it may use a connection of the user's ControlMaster. Returns a socket, or -errno. -ENOENT: ssh
 * is missing. -EPERM: the program has more rights than its user. */
int tunnel_open(struct tunnel *tunnel, const struct address *address, bool may_share);
/* Ends the tunnel of this socket, and tells why it had failed. */
enum tunnel_failure tunnel_end(struct tunnel *tunnel, int socket, char problem[TUNNEL_PROBLEM_BYTES]);
