/* job_units.h - the timer and the service that "job add" writes for a job. The names and paths are phrases. */
#pragma once

#include <stdbool.h>

#include "format/job_unit.h"

#define JOB_ESCAPED_BYTES_MAX 200

/* kind: "timer" or "service". NULL: the name would be too long. */
const char *job_unit(const char *name, const char *kind);
/* Only for a name that job_unit accepts. */
const char *job_unit_path(const char *name, const char *kind);
/* "job add" has written the units of this job on this host. After a fault of the disk, it may have. */
bool job_has_units(const char *name);
