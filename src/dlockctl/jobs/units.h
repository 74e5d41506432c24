/* units.h - the files of a job on this host: its timer, its service, and the variables from "job apply".
 *
 * They are the only copy of the job's command, so "job export" and "job apply" read them back. */
#pragma once

#include "dlockctl/host/job_units.h"
#include "report/services.h"
#include "command.h"
#include "crontab.h"

/* The file with the variables of "job apply". etc/job.conf names it. */
const char *units_env_path(const char *name);

/* These return the texts of the files. NULL: the service would be too long, or the job has no variables. */
const char *units_compose_timer(const struct job_setup *setup);
const char *units_compose_service(const struct job_setup *setup);
const char *units_compose_variables(const struct job_setup *setup);
/* Returns the program and its arguments, quoted for ExecStart=. The second function quotes those for a shell. */
const char *units_compose_exec_words(const struct job_command *command);
const char *units_quote_for_shell(const char *exec_words);

/* text NULL: there is no such file. */
bool units_have_text(const char *path, const char *text);
/* Writes or deletes the file, unless it has this text. A failure ends the command. */
void units_write(const char *path, const char *text, bool is_private);

/* path: of a service. False: it cannot be read, or dlockctl has not written it so. */
bool units_read(const char *path, struct job_setup *ret_setup);
#define UNITS_ALL_SERVICES SERVICES_UNITS "/" JOB_UNIT_PREFIX "*.service"
