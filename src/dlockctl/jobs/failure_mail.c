#include "failure_mail.h"

#include <glob.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/os/file.h"
#include "dlockctl/alarm/alarm.h"
#include "unit_file.h"

/* It runs at each start of a job, as the job's user. So it looks at files, and does not ask systemd. */
bool failure_mail_has_alarm(void)
{
        _cleanup_(globfree) glob_t found = { 0 };

        return file_may_exist(UNIT_FILE_TIMER_LINKS ALARM_TIMER) &&
               glob(alarm_config_path(ALARM_PROGRAMS, "*"), 0, NULL, &found) == 0;
}

bool failure_mail_is_off(void)
{
        const char *to = getenv("MAILTO");

        return to && to[strspn(to, " \t")] == '\0';
}

bool failure_mail_stands_in_for_alarm(void)
{
        const bool can_send = access("/usr/sbin/sendmail", X_OK) == 0 || access("/usr/local/sbin/sendmail", X_OK) == 0;

        return can_send && !failure_mail_is_off() && !failure_mail_has_alarm();
}
