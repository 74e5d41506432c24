/* unit_file.h - stores the files of a job in the directory of the units: timer, service, command and variables.
 *
 * For both functions, path is in that directory, and a text of NULL stands for "no such file". */
#pragma once

#include "dlockctl/host/job_units.h"
#include "report/services.h"

/* The links in this directory enable the timers. */
#define UNIT_FILE_TIMER_LINKS SERVICES_UNITS "/timers.target.wants/"

/* The first line of each file. The scripts that purge and uninstall dlock recognize the files by it. */
#define UNIT_FILE_ADD_HEADER "# Written by \"dlockctl job add\". \"dlockctl job remove\" deletes this file.\n"
#define UNIT_FILE_APPLY_HEADER "# Written by \"dlockctl job apply\", which also changes and deletes this file.\n"

/* Returns true if the file has exactly this text. */
bool unit_file_has_text(const char *path, const char *text);

/* Gives the file this text, or deletes it. Only its owner can read a private file. A failure ends the command. */
void unit_file_write(const char *path, const char *text, bool is_private);
