/* hold_options.h - checks the command line that the hold unit of a service will get from "dlockctl service add".
 *
 * The hold unit, dlock-hold@NAME, holds the lock of the service. It runs "dlockctl hold TIMES EXTRA -- LOCK".
 * "add" writes TIMES, such as the --ttl. An administrator can set EXTRA in the unit's variable OPTIONS, and so override
 * them. */
#pragma once

#include "service.h"

/* Parses that command line as the hold unit would, and returns the resulting times. Exits with a message if it is
 * invalid, or does not fit the options of "add". ttl_ms is the ttl that "add" will write. */
struct lease_times service_check_options(const struct service_options *options, const struct setup *setup,
                                         uint32_t ttl_ms);
