#include "shutdown/scripts.h"

#include "base/cleanup.h"
#include "base/text.h"
#include "shutdown/early_stop.h"
#include "shutdown/new_locks.h"

/* A script has this time to ask for a lock. */
#define GRACE_MS 5000
/* One look is too little: it may fall between two locks, or into a quick call of systemctl. */
#define CONFIRM_MS 1000
/* systemd starts this program together with the first scripts. One of them may have taken a lock and ended already,
 * and left the release to a later one. */
#define HEAD_START_MS 10000

/* Of the scripts that have begun. */
struct running {
        size_t count;
        size_t in_systemctl;
        uint64_t youngest_ms, oldest_ms;
        struct systemd_jobs awaited; /* the stops for which they wait in systemctl */
};

static void running_done(struct running *running)
{
        systemd_jobs_done(&running->awaited);
}

static bool is_systemctl(const char *command_line)
{
        return text_after(command_line, "systemctl ") || text_after(command_line, "/bin/systemctl ") ||
               text_after(command_line, "/usr/bin/systemctl ");
}

/* A search through the processes of one script. */
struct search {
        const struct systemd_jobs *queued;
        struct systemd_jobs *awaited;
        bool has_systemctl;
};

static void examine_process(const char *command_line, void *data)
{
        struct search *search = data;

        if (!is_systemctl(command_line))
                return;
        search->has_systemctl = true;
        early_stop_add_awaited(search->awaited, command_line, search->queued);
}

static struct running examine_running(struct systemd *systemd, const struct systemd_jobs *scripts,
                                      const struct systemd_jobs *queued)
{
        struct running running = { .youngest_ms = UINT64_MAX };

        for (size_t i = 0; i < scripts->count; i++) {
                if (!scripts->all[i].is_running)
                        continue;

                const uint64_t age_ms = unit_get_age_ms(systemd, scripts->all[i].unit);
                struct search search = { .queued = queued, .awaited = &running.awaited };

                systemd_visit_processes(systemd, scripts->all[i].unit, examine_process, &search);
                running.count++;
                running.in_systemctl += search.has_systemctl;
                running.youngest_ms = MIN(running.youngest_ms, age_ms);
                running.oldest_ms = MAX(running.oldest_ms, age_ms);
        }
        return running;
}

static bool may_have_lock(const struct running *running, uint64_t waited_ms)
{
        return new_locks_may_exist(MAX(running->oldest_ms, waited_ms + HEAD_START_MS));
}

/* Returns true if a stop has begun. Without a lock to keep, systemd's own order stays, and dlock stops first. */
static bool begin_awaited_stops(struct systemd *systemd, const struct running *running, uint64_t waited_ms)
{
        bool has_begun = false;

        if (running->awaited.count == 0 || !may_have_lock(running, waited_ms))
                return false;
        for (size_t i = 0; i < running->awaited.count; i++)
                has_begun |= early_stop_begin(systemd, &running->awaited.all[i]);
        return has_begun;
}

static bool may_use_dlock(const struct running *running, size_t script_count, uint64_t waited_ms)
{
        if (running->count == 0 || running->youngest_ms < GRACE_MS)
                return true;

        /* No unit is stopping, and none can stop early. So systemctl waits for a job that must stay behind dlock. Even
         * a script with a lock gains nothing from a wait in which it cannot go on. */
        if (running->in_systemctl == running->count)
                return false;

        const bool has_script_to_come = running->count < script_count;

        return has_script_to_come || may_have_lock(running, waited_ms);
}

bool scripts_need_dlock(struct scripts_wait *wait, struct systemd *systemd, const struct systemd_jobs *scripts,
                        const struct systemd_jobs *queued, uint64_t waited_ms)
{
        _cleanup_(running_done) struct running running = examine_running(systemd, scripts, queued);

        if (systemd->error)
                return true;

        if (begin_awaited_stops(systemd, &running, waited_ms) || may_use_dlock(&running, scripts->count, waited_ms)) {
                wait->is_needless = false;
                return true;
        }
        if (!wait->is_needless)
                *wait = (struct scripts_wait){ .is_needless = true, .needless_since_ms = waited_ms };
        return waited_ms - wait->needless_since_ms < CONFIRM_MS;
}
