/* files.h - the alarm's files on this host: its setup below /etc/dlock, and its state in /var/lib/dlock-alarm. */
#pragma once

/* These return phrases. Without a name, they give the path of the directory. */
const char *alarm_config_path(const char *directory, const char *name);
const char *alarm_state_path(const char *name);
/* Replaces a file that only root can read, and makes its directory. Returns an exit status. */
int alarm_write_private(const char *directory, const char *name, const char *text);
/* The file that is run for this program, as a phrase. */
const char *alarm_program_path(const char *program);
/* Returns the number of programs, and their sorted names. The caller frees the array. A missing directory is empty.
 * If it is empty, the list has the default alarm, provided that it can send.
 * -1: it cannot be read, after a message. */
int alarm_list_programs(const char ***ret_names);
