/* deliver.h - finds the programs of the alarm, and runs one as a user without privileges.
 *
 * Each file in /etc/dlock/alarm.d is a program that sends a message, as by mail. It gets the message in the variables
 * DLOCK_SUBJECT and DLOCK_TEXT. Its destination may be a secret, so root opens that file, and passes it as standard
 * input.
 *
 * A "phrase" is a text that the caller does not free. It lives until the enclosing PHRASE_SCOPE ends. */
#pragma once

#include "message.h"

struct delivery {
        const char *program;
        struct message message;
        struct dlock *dlock;     /* its holds are renewed meanwhile; NULL: none */
        struct dlock_hold *hold; /* of the program's lock; NULL: the message needs no lock */
        uint64_t token;
        int output; /* gets what the program prints; 0: standard output and error do */
};

/* These return phrases. Without a name, they give the path of the directory. */
const char *alarm_config_path(const char *directory, const char *name);
const char *alarm_state_path(const char *name);
/* Replaces a file that only root can read, and makes its directory. Returns an exit status. */
int alarm_write_private(const char *directory, const char *name, const char *text);
/* Returns the number of programs, and their sorted names. The caller frees the array. A missing directory is empty.
 * -1: it cannot be read, after a message. */
int alarm_list_programs(const char ***ret_names);
/* Returns false, after a warning, if the user of the programs cannot run this one. */
bool alarm_can_run(const char *program);
/* Returns when the program and all its children have ended, with its exit status. 124: its time was over. */
int alarm_deliver(const struct delivery *delivery);
