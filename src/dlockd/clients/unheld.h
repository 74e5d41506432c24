/* unheld.h - the answer to WIRE_UNHELD: locks without a holder that are in their lock-delay, or have waiters. */
#pragma once

#include "dlockd/daemon.h"
#include "wire/wire.h"

/* Appends one page of the text that dlock.h describes for DLOCK_OP_UNHELD. */
void unheld_write(const struct daemon *daemon, const struct wire_request *request, struct bytes *text);
