/* problems_service_now.h - judges the present state of a service, if problems_service.c has found nothing worse.
 *
 * A service runs on the host whose "hold unit" has its lock. A struct service has these units ("holders"), and those
 * that wait for the lock ("next"). Any other client is "foreign". A holder "serves" if clients can use the service
 * there, and is "bad" otherwise. A struct service_outage says since when the service is down, and for how long it has
 * been in its present phase (phase_ms).
 *
 * A service that should serve but does not is listed at once. But restarts and moves are normal, so their problem gets
 * may_heal, and the alarm does not send it yet. That patience ends after five minutes (OUTAGE_LIMIT_MS). */
#pragma once

#include "report/outage.h"
#include "report/problems.h"

/* The texts of the problem are phrases, or point into the service. */
struct service_judgement {
        enum problem_verdict verdict;
        struct problem problem; /* with VERDICT_LASTS */
};

struct service_judgement problems_make_judgement(struct problem problem, const char *sentence);
/* Returns the bad holder that needs a person most, or NULL if there is none. */
const struct service_host *problems_worst_holder(const struct service *service);
/* Returns true if the service has a holder, and each holder serves. */
bool problems_service_is_well(const struct service *service);
/* Returns what to do about a start that is slow or hangs, as a text to append to a sentence. It is "" if the holder
 * has no such start. */
const char *problems_advise_on_start(const struct service *service, const struct service_host *holder);
/* Finds the problem that the service has at this moment. If it has none, a verdict tells the alarm how an earlier
 * problem has ended: the service is well, or it is gone because a person has stopped or removed it. */
struct service_judgement problems_judge_service_now(const struct problems *problems, const struct service *service,
                                                    const struct service_outage *outage);
