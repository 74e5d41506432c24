/* journal.h - sends messages with their ids to the journal. */
#pragma once

#include <stdbool.h>

/* Standard error goes to the journal. $JOURNAL_STREAM alone does not prove that, because child processes inherit it. */
bool journal_has_stderr(void);
/* Sends a line with an id of message.h, by the native protocol of systemd-journald. False: nothing was sent, or
 * standard error does not go to the journal. priority: of syslog. ends: this process will end soon, so it waits until
 * the journal has read the line. */
bool journal_send(int priority, const char *id, const char *text, bool ends);
