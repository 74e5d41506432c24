/* outage.c - keeps its memory in small files, each with one wall time. A file is "set" unless it is missing or has 0.
 *
 * For example, the node of this host crashes at 12:02, and is repaired at 12:17:
 *
 *     look    first-failure   node-mail   message
 *     12:05   12:05           0           none, because one look is not enough
 *     12:10   12:05           12:10       the node has failed, since 12:05
 *     12:15   12:05           12:10       none, because no reminder is due yet
 *     12:20   0               0           the node works again */
#include "outage.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "alarm.h"
#include "base/os/clock.h"
#include "base/os/file.h"
#include "base/parse.h"
#include "dlockctl/host/systemctl.h"

/* This file is set if the node had no vote when it last answered. */
#define FILE_NO_VOTE "no-vote"
/* This file is set while the node is failing. It has the time of the first look that saw the failure. */
#define FILE_FIRST_FAILURE "first-failure"
/* Each program has these two. They have the time of its last message about an outage, until it announces the end. */
#define FILE_OF_MAJORITY "outage-%s"
#define FILE_OF_NODE "node-%s"

/* A host with a failing disk needs its alarm most. So after a warning, the alarm goes on, and may repeat a message. */
static uint64_t read_time(const char *name)
{
        _cleanup_free_ char *text = NULL;
        const int r = file_read_text(alarm_state_path(name), &text);
        uint64_t wall_ms;

        if (r < 0 && r != -ENOENT)
                tool_warn("cannot read %s: %s", alarm_state_path(name), strerror(-r));
        return r == 0 && parse_u64(text, &wall_ms) ? wall_ms : 0;
}

static int write_time(const char *name, uint64_t wall_ms)
{
        return alarm_write_private(alarm_state_path(NULL), name, phrase("%" PRIu64, wall_ms));
}

/* A file that is set already keeps its time. */
static void set_file(const char *file)
{
        if (read_time(file) == 0)
                (void)write_time(file, clock_wall_ms());
}

static void clear_file(const char *file)
{
        if (read_time(file) != 0)
                (void)write_time(file, 0);
}

/* --- whether the node has failed --- */

enum node_state {
        NODE_ANSWERS,
        NODE_EXCUSED, /* it is silent, but was stopped on purpose, or has no vote */
        NODE_FAILED,
        NODE_UNKNOWN, /* it is silent, and so is systemd. Such a look does not count */
};

static enum node_state find_node_state(enum host_role role, bool may_be_witness)
{
        const char *states = may_be_witness ? "--state=activating,failed" : "--state=active,activating,failed";
        const char *list_started[] = {
                "list-units", "--no-legend", states, "dlock-leader.service", "dlock-follower@*.service", NULL
        };
        const char *started_units = "";

        if (role != HOST_NO_NODE)
                return NODE_ANSWERS;
        if (systemctl_try(list_started, &started_units) != 0)
                return NODE_UNKNOWN;
        if (started_units[0] == '\0' || read_time(FILE_NO_VOTE) != 0)
                return NODE_EXCUSED;
        return NODE_FAILED;
}

/* Only a failure that two looks in a row have seen is announced (ADD-ONS.md N6). */
uint64_t outage_track_node(enum host_role role, bool may_be_witness)
{
        const uint64_t earlier_failure_wall_ms = read_time(FILE_FIRST_FAILURE); /* 0: the last look saw none */

        switch (find_node_state(role, may_be_witness)) {
        case NODE_ANSWERS:
                /* Remember whether it votes, because it cannot say that once it has failed. */
                if (role == HOST_VOTER)
                        clear_file(FILE_NO_VOTE);
                else
                        set_file(FILE_NO_VOTE);
                clear_file(FILE_FIRST_FAILURE);
                break;
        case NODE_EXCUSED:
                clear_file(FILE_FIRST_FAILURE);
                break;
        case NODE_FAILED:
                set_file(FILE_FIRST_FAILURE);
                return earlier_failure_wall_ms;
        case NODE_UNKNOWN:
                break;
        }
        return 0;
}

/* --- the messages --- */

static bool is_reminder_due(const struct problem *outage, uint64_t sent_at_ms, uint64_t now_ms)
{
        const uint64_t told_for_ms = sent_at_ms > outage->since_wall_ms ? sent_at_ms - outage->since_wall_ms : 0;
        /* This is the absolute difference, so that a clock that was set back does not stop the reminders. */
        const uint64_t silence_ms = MAX(now_ms, sent_at_ms) - MIN(now_ms, sent_at_ms);

        return silence_ms >= changes_reminder_ms(told_for_ms);
}

/* What one program has last said about one kind of outage. */
struct last_message {
        const char *program;
        enum problem_topic topic; /* under which the list of problems has the outage */
        const char *file;         /* stores sent_at_ms */
        uint64_t sent_at_ms;      /* 0: it has announced no outage, or also its end */
};

static struct last_message read_last_message(const char *program, enum problem_topic topic, const char *file)
{
        return (struct last_message){ .program = program, .topic = topic, .file = file, .sent_at_ms = read_time(file) };
}

static int announce_if_due(const struct last_message *last, const struct problems *problems,
                           const struct problem *present)
{
        const uint64_t now_ms = clock_wall_ms();
        const bool is_told = last->sent_at_ms != 0;
        const struct told key = { .topic = last->topic, .subject = "cluster" };
        _cleanup_changes_ struct changes changes = { .problems = problems };

        if (present && is_told && !is_reminder_due(present, last->sent_at_ms, now_ms))
                return EXIT_YES;
        /* This finds nothing while a new outage may still heal, or while the end of an announced one is not certain. */
        changes_find_outage(&changes, &key, present, is_told);
        if (changes.count == 0)
                return EXIT_YES;

        const struct delivery delivery = { .program = last->program,
                                           .message = message_write(&changes, host_own_name()) };
        if (alarm_deliver(&delivery) != 0)
                return EXIT_NO;
        return write_time(last->file, present ? now_ms : 0);
}

int outage_announce_node(const char *program, const struct problems *problems, const struct problem *present)
{
        /* In the list of problems, a failed node shows as a failure to read. */
        const struct last_message last = read_last_message(program, TOPIC_READING, phrase(FILE_OF_NODE, program));

        return announce_if_due(&last, problems, present);
}

int outage_announce_majority(const char *program, const struct problems *problems, const struct problem *present,
                             enum host_role role)
{
        const struct last_message last = read_last_message(program, TOPIC_MAJORITY, phrase(FILE_OF_MAJORITY, program));

        /* Only voters announce a lost majority. A host that has lost its vote since then still announces the end. */
        if (role != HOST_VOTER && last.sent_at_ms == 0)
                return EXIT_YES;
        return announce_if_due(&last, problems, present);
}

void outage_forget(const char *program)
{
        (void)write_time(phrase(FILE_OF_MAJORITY, program), 0);
        (void)write_time(phrase(FILE_OF_NODE, program), 0);
}
