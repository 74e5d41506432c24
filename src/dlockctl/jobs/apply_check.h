/* apply_check.h - checks one job from a file of "dlockctl job apply" against this host.
 *
 *   backup: 30 2 * * * root dump | gzip >log
 *
 * Such a job is "wanted". Its command, wanted->line, is always a line for a shell. The host may already have an
 * "installed" job of that name, which was read back from its systemd units. In both, exec_words is the whole command as
 * a unit has it. No function here changes the host. */
#pragma once

#include "command.h"
#include "crontab.h"

/* Returns the command "SHELL -c LINE" of the job. It shares its strings with *wanted. */
struct job_command apply_get_command(const struct job_setup *wanted);

/* Returns false, after a message, if the job cannot run on this host. Programs are searched only in the PATH that the
 * job will have, so the result does not depend on who applies the file. */
bool apply_check_job(const struct job_setup *wanted);

/* Returns true if both jobs run the same command as the same user. The commands may differ in spelling, because
 * "job apply" always calls a shell, while "job add" may call the program directly. */
bool apply_is_same_work(const struct job_setup *installed, const struct job_setup *wanted);

/* A job from a file normally runs as under cron: in a shell, and with SHELL=/bin/sh in its unit (sets_shell). A job
 * that began with "job add" lacks that setting, and moving it into a file must not change how it runs. So this returns
 * true for it, until the file gives it another command or its own SHELL. */
bool apply_keeps_installed_command(const struct job_setup *installed, const struct job_setup *wanted);
