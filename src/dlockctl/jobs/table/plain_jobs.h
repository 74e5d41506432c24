/* plain_jobs.h - keeps a job that moves into a named table from running under both names (ADD-ONS.md L27).
 *
 * A plain job comes from "job add", a plain file or a crontab. A deploy has no right to change it. So a person must
 * pause or remove it before the table can take over its work. */
#pragma once

#include "deploy.h"

/* Returns false, after messages, if a plain job has the name of a wanted one, or may still do the work of a new one.
 * It fills deploy->plain. */
bool plain_jobs_check(const struct tool *tool, struct deploy *deploy);
