/* title.h - gives a forked process of dlockctl a name and a command line of its own.
 *
 * People end work with "pkill -9 -f backup.sh" or "killall -9 dlockctl". A forked process would match both, and die
 * together with the process whose death it is there to handle. */
#pragma once

/* The kernel shows the memory of the arguments as the command line. This points argv to copies, so that title_set() can
 * overwrite that memory. Call it before anything keeps a pointer to an argument. */
void title_init(char **argv);
/* The name has at most 15 bytes. It is also the whole command line. Messages and the journal still say "dlockctl". */
void title_set(const char *name);
/* Replaces only the command line, which each user can read. This is for an argument that is a secret. */
void title_set_command_line(const char *text);
void title_restore_command_line(void);
/* Returns the arguments with which this process was started, and then NULL. */
char **title_get_words(void);
