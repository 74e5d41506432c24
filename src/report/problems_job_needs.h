/* problems_job_needs.h - the problem of a job whose hosts lack one of its variables (job_needs.h). */
#pragma once

#include "report/jobs.h"
#include "report/problems.h"
#include "report/reader.h"

/* For a job that follows a service and has a barred host, this asks which host has that service. It sets
 * job->service_host, which stays "" without an answer. The request ends the reader's last answer. */
void problems_find_host_of_service(struct report_reader *reader, struct job *job);

/* Adds a problem if the barred hosts leave no host that could run the job now. Returns false if it adds none. */
bool problems_find_only_barred_hosts(struct problems *problems, const struct job *job);
/* Adds a problem if any host is barred. Returns false if it adds none. */
bool problems_find_barred_hosts(struct problems *problems, const struct job *job);
