/* outage.c - announces that the cluster has lost its majority, or that the node of this host has failed.
 *
 * In such an outage, a host can neither take a lock nor record a message in the cluster. So each voter sends its own
 * messages, and keeps in files what it must remember from one look to the next. Each file has one wall time. A file is
 * "set" if it exists and that time is not 0. */
#include <inttypes.h>

#include "alarm.h"
#include "base/os/clock.h"
#include "base/parse.h"
#include "dlockctl/host/systemctl.h"

/* This file is set if the node had no vote when it last answered. */
#define FILE_NO_VOTE "no-vote"
/* This file is set while the node is failing. It has the time of the first look that saw the failure. */
#define FILE_FIRST_FAILURE "first-failure"

static uint64_t read_time(const char *name)
{
        _cleanup_fclose_ FILE *file = fopen(alarm_state_path(name), "re");
        char text[24] = "";
        uint64_t wall_ms;

        return file && fgets(text, sizeof(text), file) && parse_u64(text, &wall_ms) ? wall_ms : 0;
}

int outage_write_time(const char *name, uint64_t wall_ms)
{
        return alarm_write_private(alarm_state_path(NULL), name, phrase("%" PRIu64, wall_ms));
}

/* Sets the file to the present time, or clears it. A file that is set already keeps its time. */
static void update_file(const char *file, bool must_be_set)
{
        const bool is_set = read_time(file) != 0;

        if (is_set != must_be_set)
                (void)outage_write_time(file, must_be_set ? clock_wall_ms() : 0);
}

/* N6: only a failure that two looks in a row have seen is announced. */
uint64_t outage_track_node(enum host_role role)
{
        const uint64_t earlier_failure_wall_ms = read_time(FILE_FIRST_FAILURE); /* 0: the last look saw none */
        const char *started_units = "";

        if (role != HOST_NO_NODE) {
                /* The node answers. Remember whether it votes, because it cannot say that once it has failed. */
                update_file(FILE_NO_VOTE, role != HOST_VOTER);
                update_file(FILE_FIRST_FAILURE, false);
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

int outage_announce_change(const struct look *look, enum outage outage, const struct problem *present)
{
        const char *file = phrase(outage == OUTAGE_NODE ? OUTAGE_NODE_FILE : OUTAGE_MAJORITY_FILE, look->program);
        const uint64_t sent_at_ms = read_time(file), now_ms = clock_wall_ms();
        const bool is_told = sent_at_ms != 0;
        /* The list of problems has the outage under this key. A failed node shows there as a failure to read. */
        const struct told key = { outage == OUTAGE_NODE ? TOPIC_READING : TOPIC_MAJORITY, .subject = "cluster" };
        _cleanup_changes_ struct changes changes = { .problems = look->problems };

        /* Only voters announce a lost majority. A host that has lost its vote since then still announces the end. */
        if (outage == OUTAGE_MAJORITY && look->role != HOST_VOTER && !is_told)
                return EXIT_YES;
        changes_find_outage(&changes, &key, present, is_told);
        const bool is_too_soon_to_remind = present && is_told && !is_reminder_due(present, sent_at_ms, now_ms);

        if (changes.count == 0 || is_too_soon_to_remind)
                return EXIT_YES;
        if (alarm_deliver(&(struct delivery){ look->program, .message = message_write(&changes, host_own_name()) }))
                return EXIT_NO;
        return outage_write_time(file, present ? now_ms : 0);
}
