/* job_host.h - the text by which a host tells the cluster when it starts a job.
 *
 *   30 2 * * *                      at these times
 *   30 2 * * * --with postgresql    at these times, if it runs that service
 *
 * Nodes only store this text. So it works at each feature level, and a reader that does not know the option still sees
 * that two hosts differ. */
#pragma once

#include <stdbool.h>

#include "dlock.h"

#define JOB_HOST_TEXT_BYTES (DLOCK_SCHEDULE_MAX + 1)

/* service may be NULL. Returns false if the text had to be cut. */
bool job_host_format(const char *schedule, const char *service, char ret_text[JOB_HOST_TEXT_BYTES]);
/* Accepts any text, and cuts it down to the schedule. ret_service is "" if there is none. */
void job_host_parse(char text[JOB_HOST_TEXT_BYTES], char ret_service[JOB_HOST_TEXT_BYTES]);
