/* allow_who.h - the part "who" of a rule, which lists the users and hosts that may acquire its locks.
 *
 * It is one text, with a space between its words:
 *
 *   deploy        this user, on all hosts but guests, which are untrusted members of the cluster
 *   deploy@web1   this user, on the node web1
 *   @web*         all users, on the nodes whose names match the pattern
 *
 * So what follows the @ is matched against the names of nodes, which may differ from those of their hosts.
 * All returned strings are phrases, which nobody frees (base/phrase.h). */
#pragma once

#include "dlockctl/tool.h"

/* Joins the operands, which end with NULL and are overwritten. Returns "" if there are none. Too many words end
 * dlockctl. So does an invalid word, with hint at the end of the message. */
const char *allow_who_parse(char **operands, const char *hint);

/* The others ask the cluster for its members, and do without them if it does not answer. */

/* People also type the name of a host. This replaces such a name by the nodes on that host, and says so. It ends
 * dlockctl if the result is too long. */
const char *allow_who_resolve_hosts(const struct tool *tool, const char *who);
/* Returns "deploy and all users of web1 and web2" for "deploy @web*". */
const char *allow_who_describe(const struct tool *tool, const char *who);
/* Warns of users that this host lacks, and of hosts that match no member. */
void allow_who_warn(const struct tool *tool, const char *who);
