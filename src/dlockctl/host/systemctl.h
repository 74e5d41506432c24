/* systemctl.h - asks the systemd of this host, and gives it orders. */
#pragma once

#include "host.h"

#define SYSTEMCTL_WORDS_MAX 100

bool systemd_runs(void);

/* Gives an order, as in SYSTEMCTL("stop", unit). Returns 0, or the exit status after a message. */
#define SYSTEMCTL(...) systemctl_run((const char *[]){ __VA_ARGS__, NULL }, NULL)
/* words ends with NULL. The output is a phrase; ret_output may be NULL. */
int systemctl_run(const char *const words[], const char **ret_output);
/* The same, for a caller that has its own message. These return as program_run does. */
#define SYSTEMCTL_TRY(...) systemctl_try((const char *[]){ __VA_ARGS__, NULL }, NULL)
int systemctl_try(const char *const words[], const char **ret_output);

/* A property of a unit, as a phrase. "": systemd did not answer, and a message has said so. */
const char *systemctl_get(const char *unit, const char *property);
bool systemctl_is(const char *unit, const char *active_state);
/* The unit is active, and is not disabled. So "enable --now" would change nothing. */
bool systemctl_is_on(const char *unit);

/* Writes the unit files and their links to disk. systemctl does not, so a power cut would undo its work. */
void systemctl_sync(void);
