/* check_file.h - the private file that holds the command of "service add --check" (ADD-ONS.md V29).
 *
 * A command may have a password, and systemd shows the settings of a unit to every user. So the drop-in of the
 * supervisor, dlock-check@NAME, only names a file beside it, which root alone can read:
 *
 *   dlock.conf   EnvironmentFile=/etc/systemd/system/dlock-check@app.service.d/dlock.check
 *   dlock.check  CHECK="curl -f localhost"
 *
 * Up to 1.11.0, the drop-in had the command itself. All returned strings are phrases (base/phrase.h). */
#pragma once

#include "files.h"

const char *check_file_path(const struct setup *setup);
/* The line with which a unit loads the file at this path. */
const char *check_file_compose_line(const char *path);
/* Returns true if this text of the supervisor's drop-in sets a check. */
bool check_file_is_set_in(const struct setup *setup, const char *drop_in);

/* Returns the command of an installed service as it was typed, or "" if the service has no check. Exits with a message
 * if the command cannot be read, which only root can. */
const char *check_file_read_command(const struct setup *setup);
/* Returns true if the service's file has this command. For "", there must be no file. */
bool check_file_has_command(const struct setup *setup, const char *command);

/* These two return 0, or the exit status after a message. */
int check_file_write(const char *path, const char *command);
int check_file_delete(const struct setup *setup);

/* Moves the command out of a drop-in of 1.11.0 or older. Exits with a message if that fails, or if the service has lost
 * its file, because the supervisor would then not survive a restart. */
void check_file_upgrade(const struct setup *setup);
