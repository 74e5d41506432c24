/* names.h - suggests a name for each job in a crontab, because "dlockctl job apply" needs one.
 *
 * The cluster knows a job's history, its pause and its last due time by its name. People edit a crontab and convert it
 * again, so an inserted line must never pass a name to other work (ADD-ONS.md L23).
 *
 * Each job has candidates that depend only on the job itself. It gets the first one that no other job has:
 *
 *   manage                   the program, in "cd /srv && nice ./manage.py cleanup -v"
 *   manage-cleanup           with the plain words behind it
 *   manage-cleanup.5d41a     with a hash of the line
 *   manage-cleanup.7c211433  with a hash of the line and its variables
 *
 * A title replaces the first two. Jobs that share all their candidates do the same work, and are numbered. */
#pragma once

#include <stddef.h>
#include <stdint.h>

struct job_to_name {
        const char *name;    /* NULL, unless its line has a name already */
        const char *title;   /* from a comment of Ansible or Puppet, or NULL */
        const char *line;    /* with the schedule */
        const char *command; /* the end of that line */
        uint32_t variables_hash;
};

/* Sets each name that is NULL to a phrase that begins with the prefix. */
void names_suggest(struct job_to_name *jobs, size_t count, const char *prefix);
