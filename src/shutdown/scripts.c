#include "shutdown/scripts.h"

#include "base/cleanup.h"
#include "base/text.h"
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
};

static bool is_systemctl(const char *command_line)
{
        return text_after(command_line, "systemctl ") || text_after(command_line, "/bin/systemctl ") ||
               text_after(command_line, "/usr/bin/systemctl ");
}

static struct running examine_running(struct systemd *systemd, const struct systemd_jobs *scripts)
{
        struct running running = { .youngest_ms = UINT64_MAX };

        for (size_t i = 0; i < scripts->count; i++) {
                if (!scripts->all[i].is_running)
                        continue;

                const uint64_t age_ms = unit_get_age_ms(systemd, scripts->all[i].unit);

                running.count++;
                running.in_systemctl += systemd_has_process(systemd, scripts->all[i].unit, is_systemctl);
                running.youngest_ms = MIN(running.youngest_ms, age_ms);
                running.oldest_ms = MAX(running.oldest_ms, age_ms);
        }
        return running;
}

static bool may_use_dlock(const struct running *running, size_t script_count, uint64_t waited_ms)
{
        if (running->count == 0 || running->youngest_ms < GRACE_MS)
                return true;

        /* No unit is stopping, so systemctl waits for a job that is behind dlock. Even a script with a lock gains
         * nothing from a wait in which it cannot go on. */
        if (running->in_systemctl == running->count)
                return false;

        const bool has_script_to_come = running->count < script_count;

        return has_script_to_come || new_locks_may_exist(MAX(running->oldest_ms, waited_ms + HEAD_START_MS));
}

bool scripts_need_dlock(struct scripts_wait *wait, struct systemd *systemd, const struct systemd_jobs *scripts,
                        uint64_t waited_ms)
{
        const struct running running = examine_running(systemd, scripts);

        if (systemd->error)
                return true;

        if (may_use_dlock(&running, scripts->count, waited_ms)) {
                wait->is_needless = false;
                return true;
        }
        if (!wait->is_needless)
                *wait = (struct scripts_wait){ .is_needless = true, .needless_since_ms = waited_ms };
        return waited_ms - wait->needless_since_ms < CONFIRM_MS;
}
