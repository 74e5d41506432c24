/* default.h - the default alarm, which mails root on a host that has sendmail, and no program in alarm.d.
 *
 * It is the shipped program alarm-mail without addresses. Nothing is installed for it: each look decides anew, so a
 * host that gets sendmail later needs no step. The units of the nodes start the timer.
 *
 * In the cluster it has a name of its own. If it shared the name "mail", it could put a message into a local mailbox,
 * and the host that mails ops@example.org would take that message as sent. */
#pragma once

#include "dlockctl/tool.h"
#include "problem_cache.h"

#define ALARM_DEFAULT "default"
/* While this file is in /etc/dlock, the host has no default alarm. */
#define ALARM_DEFAULT_OFF "no-default-alarm"

/* False for a file in alarm.d, even if it has the default's name. */
bool default_alarm_is(const char *program);
bool default_alarm_is_turned_off(void);
/* True if this host has sendmail, and the default is not turned off. */
bool default_alarm_can_send(void);

/* Call it once in each look with a majority. Returns true if the default should send nothing now, because another
 * host's program has told all there is, or may still do so. After any failure, it returns false. */
bool default_alarm_gives_way(const struct tool *tool, struct problem_cache *cache);
