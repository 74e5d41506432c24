/* watch_unit.h - notices a comment that has slipped into the command line of the unit dlock-watch@.
 *
 * That unit runs "dlockctl watch", and takes PREFIX= and COMMAND= from a file in /etc/dlock/watch.d. If somebody ends
 * such a line with a comment, systemd takes the comment as a part of the value. After a closing quote, it also drops
 * the space before the comment:
 *
 *     PREFIX=db #note            db #note
 *     COMMAND="reload" # note    reload# note */
#pragma once

#include "dlockctl/options.h"

/* Warns if the prefix or the command, which may be NULL, seems to have a comment. Returns EXIT_USAGE if the unit's
 * prefix surely has one, and otherwise OPTIONS_GO_ON. */
int watch_unit_check_comments(const struct command_line *line, const char *command);
