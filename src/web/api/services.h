/* services.h - the metrics of services. */
#pragma once

#include "base/bytes.h"
#include "report/services.h"

/* Appends the state of each service on its holders, and its numbers of hosts, in the text format of Prometheus. */
void services_put_metrics(struct bytes *out, const struct services *services);
