#include "status_pauses.h"

#include "dlockctl/script.h"
#include "report/job_words.h"
#include "report/service_pause.h"

void status_print_pauses(struct dlock *dlock, const struct problems *problems, const char *label)
{
        const struct services *services = problems->services;

        for (size_t i = 0; services && i < services->count; i++)
                if (service_is_paused(&services->all[i]))
                        tool_say("%sThe service %s", label, service_pause_describe(&services->all[i]));

        for (size_t i = 0; i < problems->other_count; i++) {
                PHRASE_SCOPE;
                const struct problem_subject *subject = &problems->others[i];
                struct job job;

                if (subject->topic != TOPIC_JOB || subject->verdict != VERDICT_PAUSED)
                        continue;
                if (jobs_look(dlock, subject->name, &job) && job.due.is_paused)
                        tool_say("%sThe job %s is %s", label, job.name, jobs_describe_pause(&job));
        }
}
