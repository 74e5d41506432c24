/* status_summary.h - one line about all services, and one about all jobs, for "dlockctl" without a command. */
#pragma once

#include "report/problems.h"

/* Each returns a phrase, or nullptr if the reading has found none, or did not get that far. */
const char *status_summary_of_services(const struct problems *problems);
const char *status_summary_of_jobs(const struct problems *problems);
