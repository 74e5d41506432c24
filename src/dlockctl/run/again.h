/* again.h - "dlockctl run --at" begins once more, as a new start.
 *
 * A start can wait for long, and a person may change the job meanwhile. In a job's unit, systemd then repeats the
 * start, which so gets the newest command and variables, and sees a disk that was mounted since.
 *
 * With --until-success, the other hosts repeat a run that has failed. With --with, they cannot while the service stays
 * here, so this host starts again too. Outside a unit, the process executes its own command line for that. */
#pragma once

#include "run_plan.h"

/* Returns a number that changes with the unit of the job and its variables, or 0 outside such a unit. */
uint32_t again_hash_files(const struct run_plan *plan);

/* Standard input and output, which the parent gives up during a run. -1: not kept. */
struct again_streams {
        int input, output;
};

/* Call it before the run. */
struct again_streams again_keep_streams(const struct run_plan *plan);
/* Call it after a run that has not succeeded. It starts again if this host must make the next try. Outside a unit, it
 * does not return then. */
void again_try_if_needed(const struct run_plan *plan, struct again_streams streams);
/* Call it after any run. If a start did not come from the job's timer, systemd drops the due times that pass meanwhile.
 * With --with, no other host can run them, so this one starts again. */
void again_catch_up(const struct run_plan *plan, uint64_t began_wall_ms);
