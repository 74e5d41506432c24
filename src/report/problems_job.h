/* problems_job.h - finds the problems of a job and of its hosts.
 *
 * A job is a command that several hosts start, and one of them runs. report/job_state.c has judged it already.
 * job->condition says what is wrong with it, if anything, and job->late says that a deadline has passed. A job can fail
 * before it is late.
 *
 * The "alarm" mails each problem when it begins and when it is over, but waits while the problem has may_heal. It knows
 * only one problem for each topic and job. So failed runs, differing hosts, a broken host and killed processes have
 * separate topics, and cannot hide each other. For a job without a problem, a "verdict" tells it whether an earlier one
 * is over.
 *
 * The programs that send these mails are recorded as jobs too, with names below RULE_ALARM. */
#pragma once

#include "report/problems.h"

/* Adds the problems and verdicts of one job to the list, which copies all texts. */
void problems_find_job(struct problems *problems, const struct job *job);
