/* tie.h - binds one start of a job with --with SERVICE to that service.
 *
 * The start reads only files of this host, so no request can delay a stop:
 *
 *   the gate        exists while this host has the service's lock, also during a restart of the service
 *   the state       the supervisor writes "running" there while all units run, and the check passes
 *   the runs file   has the time of the last good check, and keeps the disks mounted (service/runs_file.h)
 *
 * A run needs all three to begin, and goes on while the gate and the runs file exist (ADD-ONS.md L45 to L48). */
#pragma once

#include "dlockctl/jobs/with.h"
#include "start.h"

/* The pause between two looks at these files. */
#define WITH_LOOK_MS 100

/* A tie binds one start to its service. Initialize it with zeros. */
struct tie {
        char service[JOB_HOST_TEXT_BYTES]; /* "": the job follows none */
        bool is_tied;
        int runs_fd; /* only while it is tied */
};

static inline bool tie_has_service(const struct tie *tie)
{
        return tie->service[0] != '\0';
}

void tie_choose_service(struct tie *tie, const struct start *start, const struct job *job);
/* Returns the obstacle of a start whose service does not run here. */
struct conclusion tie_explain_absence(const struct tie *tie, const struct run_plan *plan);
/* Call it with the job's lock. It waits until a check has begun and passed, but not beyond until_wall_ms. After
 * STEP_GO, the start is tied, unless the job follows no service. */
struct step tie_begin(struct tie *tie, const struct start *start, uint64_t until_wall_ms);
/* Returns true if the start is tied, and this host is giving the service or its disk up. */
bool tie_has_service_left(const struct tie *tie);
/* Lets the service's disks go. It does nothing if the start is not tied. */
void tie_end(struct tie *tie, const struct run_plan *plan);
