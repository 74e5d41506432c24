/* deliver.h - runs a program of the alarm as a user without privileges.
 *
 * Each file in /etc/dlock/alarm.d is a program that sends a message, as by mail. It gets the message in the variables
 * DLOCK_SUBJECT and DLOCK_TEXT. Its destination may be a secret, so root opens that file, and passes it as standard
 * input.
 *
 * The program and its descendants get two minutes (ALARM_PROGRAM_MS). Those that are left then get SIGTERM, and ten
 * seconds later SIGKILL. */
#pragma once

#include "message.h"

struct delivery {
        const char *program;
        struct message message;
        struct dlock *dlock;     /* its holds are renewed meanwhile; NULL: none */
        struct dlock_hold *hold; /* of the program's lock; NULL: the message needs no lock */
        uint64_t token;          /* of that hold */
        int output;              /* a descriptor for all that the program prints; 0: it inherits ours */
};

/* Returns false, after a warning, if the user of the programs cannot run this one. */
bool alarm_can_run(const char *program);
/* Returns when the program and all its children have ended, with its exit status. 124: its time was over. */
int alarm_deliver(const struct delivery *delivery);
