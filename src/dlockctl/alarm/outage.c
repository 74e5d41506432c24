/* outage.c - each of its files has one wall time. A file is "set" if it exists and that time is not 0. */
#include "outage.h"

#include <inttypes.h>

#include "alarm.h"
#include "base/os/clock.h"
#include "base/parse.h"
#include "dlockctl/host/systemctl.h"

/* This file is set if the node had no vote when it last answered. */
#define FILE_NO_VOTE "no-vote"
/* This file is set while the node is failing. It has the time of the first look that saw the failure. */
#define FILE_FIRST_FAILURE "first-failure"
/* Each program has these two. They have the time of its last message about an outage, until it announces the end. */
#define FILE_OF_MAJORITY "outage-%s"
#define FILE_OF_NODE "node-%s"

static uint64_t read_time(const char *name)
{
        _cleanup_fclose_ FILE *file = fopen(alarm_state_path(name), "re");
        char text[24] = "";
        uint64_t wall_ms;

        return file && fgets(text, sizeof(text), file) && parse_u64(text, &wall_ms) ? wall_ms : 0;
}

static int write_time(const char *name, uint64_t wall_ms)
{
        return alarm_write_private(alarm_state_path(NULL), name, phrase("%" PRIu64, wall_ms));
}

/* Sets the file to the present time, or clears it. A file that is set already keeps its time. */
static void update_file(const char *file, bool must_be_set)
{
        const bool is_set = read_time(file) != 0;

        if (is_set != must_be_set)
                (void)write_time(file, must_be_set ? clock_wall_ms() : 0);
}

/* Only a failure that two looks in a row have seen is announced (SAFETY.md N6). */
uint64_t outage_track_node(enum host_role role)
{
        const uint64_t earlier_failure_wall_ms = read_time(FILE_FIRST_FAILURE); /* 0: the last look saw none */
        const char *started_units = "";

        if (role != HOST_NO_NODE) {
                /* The node answers. Remember whether it votes, because it cannot say that once it has failed. */
                update_file(FILE_NO_VOTE, role != HOST_VOTER);
                update_file(FILE_FIRST_FAILURE, /* must_be_set= */ false);
                return 0;
        }
        /* The node is silent. If it was stopped on purpose, its unit is inactive, and is not in this list. */
        if (systemctl_try((const char *[]){ "list-units", "--no-legend", "--state=active,activating,failed",
                                            "dlock-leader.service", "dlock-follower@*.service", NULL },
                          &started_units) != 0)
                return 0; /* Without an answer from systemd, this look does not count. */
        /* The node counts as a voter unless it is known to have no vote. */
        const bool has_voter_failed = *started_units && read_time(FILE_NO_VOTE) == 0;

        update_file(FILE_FIRST_FAILURE, has_voter_failed);
        return has_voter_failed ? earlier_failure_wall_ms : 0;
}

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
