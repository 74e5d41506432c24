/* status.h - the line in "systemctl status dlock-reboot" that says what this host does or waits for.
 *
 * The process has one such line. Only one thread at a time may change it. */
#pragma once

#include "dlock.h"

/* The time between two attempts. */
#define PAUSE_S 10

/* Shows the text, and logs it unless it repeats the last one. */
void status_show(const char *text);
/* Does the same, and then sleeps for PAUSE_S. */
void status_show_and_pause(const char *text);
/* Frees the copy of the last text. */
void status_forget(void);
/* Takes the results of a call of libdlock. Returns NULL if the answer is yes or no, and otherwise a phrase that says
 * what failed. */
const char *status_describe_failure(struct dlock *dlock, int r, const struct dlock_answer *answer);
