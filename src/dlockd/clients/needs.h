/* needs.h - the answer to WIRE_NEEDS: what a service or a job uses, and what its hosts have. */
#pragma once

#include "dlockd/daemon.h"
#include "wire/wire.h"

/* Appends the text that libdlock/private.h describes for DLOCK_OP_NEEDS. */
void needs_write(const struct daemon *daemon, const struct wire_request *request, struct bytes *text);
