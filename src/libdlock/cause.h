/* cause.h - finds the enum dlock_cause of a reply, also if an older node sent none. type is that of the request. */
#pragma once

#include "wire/wire.h"

int cause_of_result(enum wire_type type, const struct wire_result *result);
/* For a rejected page or piece without a cause. */
int cause_infer_rejection(enum wire_type type, const char *reason);
