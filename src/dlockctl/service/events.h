/* events.h - prints the last moves, restarts and outages of a service, for "dlockctl service status". */
#pragma once

#include "report/services.h"

/* The events of the service must have been read. */
void events_print(const struct service *service);
