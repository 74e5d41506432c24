/* failure_mail.h - decides whether a job's own mail tells of its failure, because no alarm on this host does. */
#pragma once

#include <stdbool.h>

/* True if this host has an enabled alarm. */
bool failure_mail_has_alarm(void);
/* True if MAILTO is empty. As under cron, that turns the mail off. */
bool failure_mail_is_off(void);
/* True if this host can send mail, has no alarm, and MAILTO does not turn the mail off. */
bool failure_mail_stands_in_for_alarm(void);
