/* unit_text.h - the texts of the systemd timer and service of a job. This module opens none of the job's files.
 *
 * "dlockctl job add" and "dlockctl job apply" compose them from a struct job_setup. The cluster does not store the
 * job's command, so other commands get that struct back from the text of the service.
 *
 * All returned strings are phrases, also those in a struct: the caller does not free them, and may use them until the
 * enclosing PHRASE_SCOPE ends, or else until the process does (base/phrase.h). */
#pragma once

#include "command.h"
#include "crontab.h"

/* Returns the text of the timer. */
const char *unit_text_compose_timer(const struct job_setup *setup);

/* Returns the text of the service, or NULL if the command is too long. Ends the command if the path of this program
 * cannot be written into a unit. */
const char *unit_text_compose_service(const struct job_setup *setup);

/* Returns the two lines of the service that load the command, and give it to this call of "dlockctl run". */
const char *unit_text_format_start(const struct job_setup *setup, const char *call);

/* The other files that a service needs. */
struct service_needs {
        const char *command_file; /* NULL if the command is in the service itself */
        bool has_variables;
};

/* Cuts the text into lines, and returns false if it does not have the form that dlock gives a service. *ret_setup lacks
 * its line, and what the other files have. */
bool unit_text_parse_service(char *text, struct job_setup *ret_setup, struct service_needs *ret_needs);
