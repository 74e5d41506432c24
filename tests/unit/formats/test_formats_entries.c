/* The samples of tests/formats/entries.txt: the bodies of log entries. */
#include <string.h>

#include "base/text.h"
#include "lock/needs.h"
#include "lock/roll_call.h"
#include "lock/rules.h"
#include "raft/log.h"
#include "raft/raft.h"
#include "replica/directory.h"
#include "replica/entry.h"
#include "unit/formats_kit.h"
#include "unit/old_levels.h"

#define CHANGE(KIND, variant, ...)                                       \
        expect_change("LOCK_CHANGE_" #KIND, variant,                     \
                      &(struct lock_change){ .kind = LOCK_CHANGE_##KIND, \
                                             .client = TEXT("client"),   \
                                             .principal = TEXT("uid:1"), \
                                             __VA_ARGS__ })
#define REQUEST_ID .handle = BYTES(34), .seq = 35
#define LOCK .name = TEXT("lock")
#define OF_HOLD REQUEST_ID, LOCK, .token = 36
#define LEASE .ttl_ms = 5000, .delay_ms = 6000
#define HOLDER .holder = sample_holder("")
#define GRACE .grace_ms = 5000, .missed = 11, .uid = 12

static void expect_change(const char *kind, const char *variant, const struct lock_change *change)
{
        struct bytes written = { 0 }, again = { 0 };
        struct lock_change back;

        lock_change_put(&written, change);
        if (lock_change_get(change->kind, written.data, written.size, &back))
                lock_change_put(&again, &back);
        expect_both(kind, variant, &written, &again);
}

static void expect_changes(void)
{
        CHANGE(CLIENT, "", REQUEST_ID);
        CHANGE(PREEMPT, "", REQUEST_ID, LOCK, LEASE, .period_ms = 7000, .slots = 8, .holder = sample_holder("state"));
        CHANGE(PREEMPT, "origin", REQUEST_ID, LOCK, .session = 11, .further = FURTHER, .node = 12, .over_tcp = true);
        CHANGE(PREEMPT, "web", REQUEST_ID, LOCK, .ttl_ms = 5000, .node = 12, .web = { 7, "uid:990" });
        CHANGE(PREEMPT, "fixed", REQUEST_ID, LOCK, .ttl_ms = 5000, .node = 12, .fixed = true);
        CHANGE(RELEASE, "", OF_HOLD);
        CHANGE(RELEASE, "exited", OF_HOLD, .run = RUN_EXITED + 3);
        CHANGE(RELEASE, "stopped", OF_HOLD, .run = RUN_STOPPED);
        CHANGE(RELEASE, "unused", OF_HOLD, .run = RUN_UNUSED);
        CHANGE(CANCEL, "", OF_HOLD);
        CHANGE(OPEN, "", REQUEST_ID, LEASE, HOLDER);
        CHANGE(CLOSE, "", REQUEST_ID, .session = 11);
        CHANGE(EXPIRE, "", .session = 11, LOCK);
        CHANGE(WAIT, "", REQUEST_ID, LOCK, LEASE, .period_ms = 7000, .slots = 8, HOLDER);
        CHANGE(WAIT, "origin", REQUEST_ID, LOCK, .session = 11, .further = FURTHER, .node = 12, .over_tcp = true);
        CHANGE(LEAVE, "", OF_HOLD);
        CHANGE(KEEP, "", OF_HOLD);
        CHANGE(GRANT, "", LOCK);
        CHANGE(BREAK, "", OF_HOLD, .now = true, HOLDER);
        CHANGE(EVICT, "session", .session = 11, .evicted = TEXT("uid:2"), HOLDER);
        CHANGE(EVICT, "hold", .token = 11, LOCK, .evicted = TEXT("uid:2"), HOLDER);
        CHANGE(RESET_PERIOD, "", LOCK, .token = 11, HOLDER);
        CHANGE(BEGIN, "", OF_HOLD, .period_ms = 7000, .run = RUN_EVERY);
        CHANGE(NOTE, "", OF_HOLD, HOLDER);
        CHANGE(STATE, "", OF_HOLD, .holder = sample_holder("state"));
        CHANGE(DUE, "run", OF_HOLD, HOLDER, .verdict = DUE_REPEAT,
               .due = { .kind = LOCK_DUE_RUN, .start = { DUE_TIMES }, GRACE });
        CHANGE(DUE, "add", REQUEST_ID, LOCK, HOLDER,
               .due = { .kind = LOCK_DUE_ADD, .start = { DUE_TIMES, .until_success = true }, GRACE });
        CHANGE(DUE, "set host", REQUEST_ID, LOCK, HOLDER,
               .due = { .kind = LOCK_DUE_SET_HOST,
                        .start = { DUE_TIMES },
                        GRACE,
                        .zone = { -300, 60 },
                        .has_timer = true });
        CHANGE(DUE, "set command", REQUEST_ID, LOCK, HOLDER,
               .due = { .kind = LOCK_DUE_SET_COMMAND,
                        .start = { DUE_TIMES },
                        GRACE,
                        .zone = { -300, 60 },
                        .has_timer = true,
                        .command_hash = 0x81828384 });
        CHANGE(DUE, "deploy", REQUEST_ID, LOCK, HOLDER,
               .due = { .kind = LOCK_DUE_DEPLOY,
                        .start = { DUE_TIMES },
                        GRACE,
                        .command_hash = 0x81828384,
                        .id = 13,
                        .table_token = 14 });
        CHANGE(DUE, "delete", REQUEST_ID, LOCK, HOLDER,
               .due = { .kind = LOCK_DUE_DELETE, .start = { DUE_TIMES }, GRACE, .table_token = 14 });
        CHANGE(DUE, "forget host", REQUEST_ID, LOCK, HOLDER,
               .due = { .kind = LOCK_DUE_FORGET_HOST, .start = { DUE_TIMES }, GRACE, .id = 13 });
        CHANGE(DUE, "pause", REQUEST_ID, LOCK, HOLDER,
               .due = { .kind = LOCK_DUE_PAUSE, .start = { DUE_TIMES }, GRACE });
        CHANGE(DUE, "resume", REQUEST_ID, LOCK, HOLDER,
               .due = { .kind = LOCK_DUE_RESUME, .start = { DUE_TIMES }, GRACE, .id = 13 });
        CHANGE(RELEASE, "signaled", OF_HOLD, .run = (RUN_EXITED + 137) | RUN_SIGNALED);
        CHANGE(RELEASE, "killed processes", OF_HOLD, .run = RUN_EXITED | RUN_KILLED_PROCESSES);
        CHANGE(REMOVE_JOB, "", REQUEST_ID, LOCK, HOLDER);
        CHANGE(EXTEND, "", OF_HOLD, .ttl_ms = 5000, .only_longer = true);
}

static void expect_holder(const char *variant, const struct holder *holder)
{
        struct bytes written = { 0 }, again = { 0 };
        struct holder back;

        holder_put(&written, holder);
        if (holder_get((struct holder_view){ .data = written.data, .size = (uint16_t)written.size }, &back))
                holder_put(&again, &back);
        expect_both("holder", variant, &written, &again);
}

/* Only a new leader writes such an entry, so this checks the reader. The simulator shows that the writer agrees. */
static void expect_noop(const char *variant, uint64_t age_ms, uint16_t level)
{
        struct bytes body = { 0 };
        struct raft_entry *entry;
        struct raft_noop noop;

        bytes_put_u64(&body, age_ms);
        if (level != 0)
                bytes_put_u16(&body, level);
        expect_bytes("RAFT_ENTRY_NOOP", variant, &body);
        entry = raft_entry_new(1, 1, RAFT_ENTRY_NOOP, 0, 0, body.data, body.size);
        ck_assert(raft_read_noop(entry, &noop));
        ck_assert_uint_eq(noop.age_ms, age_ms);
        ck_assert_uint_eq(noop.level, level);
        free(entry);
        bytes_done(&body);
}

static const struct raft_member members[] = {
        { .id = 11,
          .incarnation = BYTES(12),
          .standing = RAFT_VOTER,
          .preferred = true,
          .name = "a",
          .key = BYTES(13) },
        { .id = 14,
          .incarnation = BYTES(15),
          .standing = RAFT_VOTER,
          .witness = true,
          .name = "b",
          .users.machine = 16 },
        { .id = 17,
          .incarnation = BYTES(18),
          .standing = RAFT_LEARNER,
          .guest = true,
          .name = "c",
          .key = BYTES(19),
          .entrance = { .invite = 20, .host = 21 },
          .users = { .guest = 22, .machine = 23, .address = "10.0.0.1" } },
};
static const struct raft_invite invites[] = {
        { .secret = BYTES(31), .until_cluster_ms = 32, .uses = 33, .witness = true, .name = "d", .used_by = "e" },
        { .secret = BYTES(34), .until_cluster_ms = 35, .uses = 36, .guest = true, .by = TEXT("uid:1"), .node = 37 },
        { .secret = BYTES(38), .until_cluster_ms = 39, .uses = 40, .node = 41 },
};

/* The writer leaves out the fields that the level lacks. */
static void expect_configuration(const char *variant, unsigned level)
{
        struct raft_configuration *sample = raft_configuration_copy(NULL, ARRAY_SIZE(members)), *back;
        struct bytes written = { 0 }, again = { 0 };

        sample->level = level;
        sample->count = ARRAY_SIZE(members);
        memcpy(sample->members, members, sizeof(members));
        sample->invite_count = ARRAY_SIZE(invites);
        memcpy(sample->invites, invites, sizeof(invites));
        if (level >= LEVEL_ENTRANCE)
                (void)strcpy(sample->invites[1].stem, "stem");
        (void)raft_configuration_revoke(sample, &members[2]);
        (void)strcpy(sample->cause, "cause");

        raft_configuration_put(&written, sample);
        back = raft_configuration_get(1, written.data, written.size);
        if (back)
                raft_configuration_put(&again, back);
        expect_both("RAFT_ENTRY_CONFIGURATION", variant, &written, &again);
        free(sample);
        free(back);
}

static void expect_address(const char *variant, const struct directory_change *change)
{
        struct bytes written = { 0 }, again = { 0 };
        struct directory_change back;

        directory_change_put(&written, change);
        if (directory_change_get(written.data, written.size, &back))
                directory_change_put(&again, &back);
        expect_both("RAFT_ENTRY_ADDRESS", variant, &written, &again);
}

static void expect_rule(const struct lock_rule *rule)
{
        struct bytes written = { 0 }, again = { 0 };
        struct lock_rule back;

        lock_rule_put(&written, rule);
        if (lock_rule_get(written.data, written.size, &back))
                lock_rule_put(&again, &back);
        expect_both("LOCK_RULE_ENTRY", "", &written, &again);
}

static void expect_renewals(const struct lock_renewals *renewals)
{
        struct bytes written = { 0 }, again = { 0 };
        struct lock_renewals back;

        lock_renewals_put(&written, renewals);
        if (lock_renewals_get(written.data, written.size, &back))
                lock_renewals_put(&again, &back);
        expect_both("LOCK_RENEWALS_ENTRY", "", &written, &again);
}

static void expect_needs(const struct lock_needs_change *change)
{
        struct bytes written = { 0 }, again = { 0 };
        struct lock_needs_change back;

        lock_needs_change_put(&written, change);
        if (lock_needs_change_get(written.data, written.size, &back))
                lock_needs_change_put(&again, &back);
        expect_both("LOCK_NEEDS_ENTRY", "", &written, &again);
}

TEST(entries_have_their_released_bytes)
{
        formats_open("tests/formats/entries.txt");
        expect_noop("age", 11, 0);
        expect_noop("level", 11, LEVEL_1_2);
        expect_configuration("level 1", LEVEL_FIRST);
        expect_configuration("level 3", LEVEL_KEYS);
        expect_configuration("level 4", LEVEL_1_1);
        expect_configuration("level 5", LEVEL_1_2);
        expect_address("", &(struct directory_change){ .node = 11, .away = true, .address = "db:7402" });
        expect_address("name", &(struct directory_change){ .node = 11, .address = "db:7402", .host_name = "host" });
        expect_rule(&(struct lock_rule){ LOCK, .who = "ann", .by = "root@db" });
        expect_renewals(&(struct lock_renewals){ .count = 2, .sessions = { 11, 12 } });
        expect_needs(&(struct lock_needs_change){
                .lock = TEXT("lock"), .by = TEXT("uid:1"), .record = { NEEDS_OF_HOST, "db", 11, "A B" } });
        expect_changes();
        expect_holder("", &(struct holder){ .note = "note", .host = "host", .unit = "unit", .pid = 11 });
        expect_holder("verified", &(struct holder){ .host = "host", .is_host_verified = true, .state = "state" });
        EXPECT_NUMBERS("entry kinds", RAFT_ENTRY_NOOP, RAFT_ENTRY_CONFIGURATION, RAFT_ENTRY_ADDRESS, LOCK_CHANGE_CLIENT,
                       LOCK_CHANGE_PREEMPT, LOCK_CHANGE_RELEASE, LOCK_CHANGE_CANCEL, LOCK_CHANGE_OPEN,
                       LOCK_CHANGE_CLOSE, LOCK_CHANGE_EXPIRE, LOCK_CHANGE_WAIT, LOCK_CHANGE_LEAVE, LOCK_CHANGE_KEEP,
                       LOCK_CHANGE_GRANT, LOCK_CHANGE_BREAK, LOCK_CHANGE_EVICT, LOCK_CHANGE_RESET_PERIOD,
                       LOCK_CHANGE_BEGIN, LOCK_CHANGE_NOTE, LOCK_RULE_ENTRY, LOCK_CHANGE_STATE, LOCK_CHANGE_DUE,
                       LOCK_CHANGE_REMOVE_JOB, LOCK_CHANGE_EXTEND);
        EXPECT_NUMBERS("run flags", RUN_EVERY, RUN_UNTIL_SUCCESS, RUN_ONCE_FOR, RUN_UNRECORDED);
        EXPECT_NUMBERS("due kinds", LOCK_DUE_RUN, LOCK_DUE_ADD, LOCK_DUE_REVIVE);
        EXPECT_NUMBERS("due verdicts", DUE_FIRST, DUE_RETRY, DUE_REPEAT);
        expect_kinds("src/raft/entry.h", "enum raft_entry_kind {", NULL);
        expect_kinds("src/lock/kind.h", "enum lock_change_kind {", NULL);
        formats_close();
}

/* The log table of each stored database has these words. */
TEST(each_kind_of_entry_keeps_its_word)
{
        char words[512] = "";

        for (unsigned kind = 0; kind <= LOCK_NEEDS_ENTRY; kind++)
                text_add(words, sizeof(words), "%s ", entry_kind_word(kind) ?: "-");
        ck_assert_str_eq(
                words,
                "- noop configuration address client preempt release cancel open close expire wait leave keep "
                "grant break evict reset-period begin note rule state due remove-job extend roll-call renewals needs ");
        ck_assert_ptr_null(entry_kind_word(LOCK_RENEW));
}
