/* ssh.h - what the library says to ssh(1), and what it makes of the errors of ssh. No I/O.
 *
 * A client can reach a node through a "tunnel": ssh logs in to the node's host and runs "dlockctl relay" there, which
 * passes the bytes on. The "destination" of that login is a text of the form [user@]host[:port]. */
#pragma once

#include "libdlock/tunnel.h"

#define SSH_USER_BYTES 64
/* The capacity for the words of the command line, with the final NULL. */
#define SSH_WORDS_MAX 32

struct ssh_destination {
        char user[SSH_USER_BYTES + 1]; /* "" lets the settings of ssh choose it */
        const char *port;              /* points into the parsed text; NULL lets the settings of ssh choose it */
        struct address address;        /* only its host is used */
};

/* Fills a zeroed destination. Returns false if the text is invalid. */
bool ssh_parse_destination(const char *text, struct ssh_destination *destination);

/* Writes the command line, and ends it with NULL. Some words point into the destination. With may_share, ssh may use
 * an open connection of the user's ControlMaster. */
void ssh_compose_command(const struct ssh_destination *to, bool may_share, const char *words[SSH_WORDS_MAX]);

/* Judges the standard error of a failed ssh, which it cuts into lines in place. It copies the line that explains the
 * failure into "problem". If there is no line, "problem" keeps its text. */
enum tunnel_failure ssh_explain_failure(char *errors, char problem[TUNNEL_PROBLEM_BYTES]);
