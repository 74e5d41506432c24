#include "former_jobs.h"

#include <string.h>

#include "base/os/clock.h"

bool former_job_may_be_renamed(const struct handover *handover, const struct table_record *record)
{
        if (!record->is_deleted)
                return false;

        const struct apply_step *namesake = apply_steps_find(&handover->coming, record->name);
        return !namesake || namesake->hash != record->hash;
}

/* Several jobs may have one command, and then their names or their schedules tell them apart. */
enum likeness { UNLIKE, SAME_COMMAND, SAME_SCHEDULE, SAME_NAME };

static enum likeness compare_jobs(const struct table_record *former, const struct apply_step *step)
{
        if (former->hash != step->hash)
                return UNLIKE;
        if (strcmp(former->name, step->setup.name) == 0)
                return SAME_NAME;
        return calendar_same_schedule(former->schedule, step->setup.calendar.text) ? SAME_SCHEDULE : SAME_COMMAND;
}

/* Returns the coming job that is most like the former one, or NULL if none has its command. */
static const struct apply_step *find_successor(const struct handover *handover, const struct table_record *former)
{
        const struct apply_step *successor = NULL;
        enum likeness best = UNLIKE;

        for (size_t i = 0; i < handover->coming.count; i++) {
                const enum likeness likeness = compare_jobs(former, &handover->coming.all[i]);

                if (likeness > best) {
                        best = likeness;
                        successor = &handover->coming.all[i];
                }
        }

        return successor;
}

uint64_t former_job_find_pause(const struct handover *handover, const struct apply_step *coming)
{
        for (size_t i = 0; i < handover->records.count; i++) {
                const struct table_record *former = &handover->records.all[i];

                if (!former->is_deleted || former->pause_id == 0 || former->hash != coming->hash)
                        continue;
                /* If two jobs are equally likely, both are paused. */
                if (compare_jobs(former, coming) == compare_jobs(former, find_successor(handover, former)))
                        return former->pause_id;
        }

        return 0;
}

/* Say that it is 02:29:58 here, but a host whose clock is ahead has run the former job for 02:30. The new name must not
 * run for 02:30 too. */
uint64_t former_jobs_find_end_ms(const struct handover *handover)
{
        const uint64_t now_ms = clock_wall_ms();
        uint64_t end_ms = now_ms;

        for (size_t i = 0; i < handover->records.count; i++) {
                const struct table_record *former = &handover->records.all[i];

                if (former->is_deleted && former->done_wall_ms <= now_ms + LIMIT_DUE_SKEW_MS)
                        end_ms = MAX(end_ms, former->done_wall_ms);
        }
        for (size_t i = 0; i < handover->deploy->plain.count; i++) {
                const struct table_record *plain = &handover->deploy->plain.all[i];

                if (plain->done_wall_ms <= now_ms + LIMIT_DUE_SKEW_MS)
                        end_ms = MAX(end_ms, plain->done_wall_ms);
        }

        return end_ms;
}

/* --- warnings --- */

/* Returns the name for an advice about a job whose successor is not known. */
static const char *guess_new_name(const struct handover *handover)
{
        return handover->coming.count == 1 ? jobs_quote(handover->coming.all[0].setup.name) : "NEW-NAME";
}

/* True if the same work has had another name since, which answers for the later due times. */
static bool has_later_name(const struct handover *handover, const struct table_record *former)
{
        for (size_t i = 0; i < handover->records.count; i++) {
                const struct table_record *other = &handover->records.all[i];

                if (other->hash == former->hash && other->done_wall_ms > former->done_wall_ms &&
                    calendar_same_schedule(other->schedule, former->schedule))
                        return true;
        }

        return false;
}

static void warn_of_lost_time(const struct handover *handover, const struct table_record *former, uint64_t end_wall_ms)
{
        struct calendar calendar;

        if (has_later_name(handover, former) || !calendar_parse(former->schedule, &calendar, NULL))
                return;
        const uint64_t due_ms = 1000 * (uint64_t)calendar_latest(&calendar, (int64_t)(end_wall_ms / 1000));
        if (due_ms <= former->done_wall_ms)
                return;

        const struct apply_step *successor = find_successor(handover, former);
        const char *loss = phrase("warning: %s was due %s, and that run is lost", former->name, jobs_when(due_ms));

        if (successor)
                tool_warn("%s. To make up for it: dlockctl job run %s", loss, jobs_quote(successor->setup.name));
        else
                tool_warn("%s. If the job has a new name: dlockctl job run %s", loss, guess_new_name(handover));
}

/* True if this deploy has deleted the job, or an earlier one that got no further. */
static bool was_just_deleted(const struct handover *handover, const struct table_record *record)
{
        const struct table_records *before = &handover->deploy->records;
        const struct table_record *old = table_records_find(before, record->name);

        if (!record->is_deleted || !old)
                return false;
        if (!old->is_deleted)
                return true;

        /* A job that was declared since may have done the work. */
        for (size_t i = 0; i < before->count; i++)
                if (!before->all[i].is_deleted && before->all[i].changed_age_ms >= old->changed_age_ms)
                        return false;

        return old->has_hosts;
}

void former_jobs_warn(const struct handover *handover, uint64_t end_wall_ms)
{
        for (size_t i = 0; i < handover->deploy->plain.count; i++) {
                const struct table_record *plain = &handover->deploy->plain.all[i];

                tool_warn(
                        "the table does the work of %s now. Take it out of any file or crontab, and type on each host: "
                        "dlockctl job remove %s",
                        plain->name, jobs_quote(plain->name));
                job_warn_of_own_files(plain->name);
                warn_of_lost_time(handover, plain, end_wall_ms);
        }
        if (handover->coming.count == 0)
                return;

        for (size_t i = 0; i < handover->records.count; i++) {
                const struct table_record *former = &handover->records.all[i];

                if (!was_just_deleted(handover, former))
                        continue;
                if (former->pause_id == 0)
                        warn_of_lost_time(handover, former, end_wall_ms);
                else if (!find_successor(handover, former) && !apply_steps_find(&handover->coming, former->name))
                        tool_warn(
                                "warning: %s was paused, and no new job has its command. "
                                "If it has a new name: dlockctl job pause %s",
                                former->name, guess_new_name(handover));
        }
}
