/* with.h - a job with --with SERVICE runs only on the host that runs this service of "dlockctl service add".
 * These functions read the option, and look at the service on this host. run/tie.h binds a start to it. */
#pragma once

#include "format/calendar.h"
#include "format/job_host.h"
#include "jobs.h"

#define WITH_EXPECTED "the name of a service, such as postgresql"

/* Returns the name without ".service", as a phrase, or NULL if no service can have it. */
const char *with_parse(const char *text);
/* Returns a message if the cluster cannot record both for a host, or else NULL. service may be NULL. */
const char *with_check_length(const struct calendar *schedule, const char *service);
/* For "job add" and "job apply". service may be NULL. */
void with_warn_if_missing(const char *service);
/* For "service remove": names the jobs of this host that follow the service. */
void with_warn_of_jobs(const char *service);
/* Returns true while this host has the service's lock. */
bool with_is_gate_open(const char *service);
/* Returns true if this host has the service, and it is "running". */
bool with_is_running(const char *service);
/* Returns the service that this host must follow, or NULL. If its job lacks the option, it adopts that of the other
 * hosts, because it would otherwise take their runs (ADD-ONS.md L49). */
const char *with_find_service(struct dlock *dlock, const struct job *job, const char *own_option, bool is_in_table);
