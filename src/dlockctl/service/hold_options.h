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

/* The strings are phrases (base/phrase.h). */
struct hold_locks {
        const char *names[1 + DLOCK_LOCKS_MAX];
        size_t count;        /* 0 if the unit's settings are invalid, or systemd does not tell them */
        const char *servers; /* NULL unless the unit names its own */
};

/* Returns the locks that an installed hold unit asks for. */
struct hold_locks hold_options_find_locks(const char *unit);
