#include "service_stop.h"

#include <signal.h>
#include <string.h>

#include "base/phrase.h"

static volatile sig_atomic_t has_heard_hurry;

static void note_hurry(_unused_ int number)
{
        has_heard_hurry = true;
}

void service_stop_catch_hurry(void)
{
        /* The hold unit repeats this signal, which is SIGURG. SA_RESETHAND restores the default action after the first
         * signal. The default for SIGURG is to ignore it, so the later signals interrupt no system call. */
        (void)sigaction(DISK_UNIT_HURRY,
                        &(struct sigaction){ .sa_handler = note_hurry, .sa_flags = (int)(SA_RESETHAND | SA_RESTART) },
                        NULL);
}

bool service_stop_must_hurry(void)
{
        return has_heard_hurry;
}

/* "members" has all units of the group, one on each line. "group" may lack some, because a template can have more
 * instances than fit there. */
static bool has_running_program(struct systemd *systemd, const char *guard, const struct group *group, char *members)
{
        FOREACH_LINE(member, members)
                if (strcmp(member, guard) != 0 && !unit_is_off_now(systemd, member) &&
                    group_is_program(systemd, group, member))
                        return true;
        return false;
}

struct service_stop service_stop_read(struct systemd *systemd, const char *service, const char *guard)
{
        const char *hold = phrase(HOLD_UNIT_PREFIX "%s.service", service);
        char *members = unit_get(systemd, hold, "PropagatesStopTo");
        bool hold_is_active =
                unit_has(systemd, hold, "ActiveState", "active") || unit_has(systemd, hold, "ActiveState", "reloading");
        struct service_stop stop = { .must_hurry = has_heard_hurry };

        /* FOREACH_LINE cuts its text apart, so it gets a copy. */
        FOREACH_LINE(member, phrase("%s", members))
                if (stop.group.count < GROUP_MAX && strcmp(member, guard) != 0)
                        stop.group.members[stop.group.count++] = member;
        if (hold_is_active)
                stop.stage = STAGE_WAIT; /* somebody has stopped only the guard, by hand */
        else if (has_running_program(systemd, guard, &stop.group, members))
                stop.stage = stop.must_hurry ? STAGE_END_USERS : STAGE_WAIT;
        else
                stop.stage = STAGE_UNMOUNT;
        return stop;
}
