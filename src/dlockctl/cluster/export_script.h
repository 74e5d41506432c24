/* export_script.h - writes the shell script of "dlockctl export".
 *
 * Root runs the script, and it has texts that other users have chosen, such as the commands of a table. So each text is
 * a quoted word, or a comment without control characters (ADD-ONS.md L72). There is no here-document, which a line
 * could end.
 *
 * All steps are in one function, which the last line calls. So a script that was cut off on its way does nothing. The
 * first step that fails ends the script: a job must not be installed without the service whose disk it uses. */
#pragma once

#include <stdint.h>
#include <stdio.h>

/* Returns the text as one word for sh(1), as a phrase (base/phrase.h). It may have any bytes. */
const char *export_script_quote(const char *text);

/* These write the parts of a script, in this order. */

void export_script_put_title(FILE *script, const char *host);
void export_script_put_note(FILE *script, const char *note);
/* Begins the steps. The first one refuses a host that is not in the cluster with this id. */
void export_script_begin_steps(FILE *script, const char *cluster);
/* Refuses to go on if a deploy has changed the variables of this job of a table (jobs/edition.h). */
void export_script_put_edition(FILE *script, const char *job, uint64_t edition);
/* The caller has quoted the arguments of dlockctl. The subject, such as "the service nginx", is for people. */
void export_script_put_step(FILE *script, const char *subject, const char *arguments);
/* Together, these three are the step "job apply". Each line of a text ends with a line break. */
void export_script_begin_jobs(FILE *script);
void export_script_put_lines(FILE *script, const char *text);
void export_script_end_jobs(FILE *script);
void export_script_end_steps(FILE *script);
