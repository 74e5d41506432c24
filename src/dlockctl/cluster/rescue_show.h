/* rescue_show.h - tells the user what "dlockctl recover" or "dlockctl restore" is about to do, and what may be lost. */
#pragma once

#include "rescue_plan.h"

/* Prints sentences on standard output, or one object with --json. */
void rescue_show_plan(const struct rescue_request *request, const struct rescue_plan *plan);
