/* alarm.h - tells people when a problem begins and when it ends. README.md has the design.
 *
 *   command.c       dlockctl alarm: sets up a shipped program, tests it, removes it
 *   destination.c   checks the addresses or the URL for that command
 *   default.c       mails root on a host without programs
 *   look.c          dlockctl jobs --alarm, which the timer starts: serves each program in turn
 *   announce.c      lets only one host send each message
 *   news.c          decides whether a message is due
 *   outage.c        announces a lost majority or a failed node, which the cluster cannot record
 *   told.c          remembers the problems that a program has announced ("told")
 *   told_name.c     names the locks in which it does so
 *   changes.c       compares these with the list of problems
 *   events.c        finds the moves and restarts to tell, and bookmark.c decides when
 *   message.c       puts the difference into words
 *   deliver.c       runs one program
 *   files.c         finds the programs and the state files
 *   test_message.c  passes a test message through the unit
 *
 * Only report/problems.h decides what a problem is. Functions that return an int return 0, or the exit status after a
 * message. Only command.c ends the command, because a look must release its lock and go on to the next program. */
#pragma once

#include "default.h"
#include "deliver.h"
#include "dlockctl/host/host.h"
#include "files.h"
#include "format/rule.h"
#include "look.h"
#include "message.h"
#include "outage.h"
#include "test_message.h"
#include "told.h"

#define ALARM_SERVICE "dlock-alarm.service"
#define ALARM_TIMER "dlock-alarm.timer"
/* Below /etc/dlock. A program gets the file of its name in the second directory as its standard input. */
#define ALARM_PROGRAMS "alarm.d"
#define ALARM_DESTINATIONS "alarm-to"
#define ALARM_PATH "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
/* A program that hangs must not keep the other hosts from sending the message. */
#define ALARM_PROGRAM_MS 120000

enum alarm_kind { ALARM_TO_ADDRESSES, ALARM_TO_URL, ALARM_OWN_PROGRAM };

/* Says whether "alarm add" has set up this file of alarm.d, and what it sends to. A failure ends the command. */
enum alarm_kind alarm_find_kind(const char *program);
