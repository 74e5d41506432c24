/* apply_files.h - reads the wanted jobs of "dlockctl job apply" from a file. crontab.h has its syntax. */
#pragma once

#include "apply_plan.h"

/* Appends a step for each valid job, with its setup, hash, place and env_path, and adds its table. Prints all problems,
 * and returns false if there were any. A file that cannot be read ends dlockctl, and so do too many jobs. */
bool apply_read_file(const struct tool *tool, const char *path, struct apply_plan *plan);
