/* journal.c - what a node tells the journal of its own accord: changes, members, who leads. */
#include "dlockd/journal.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/diag.h"
#include "base/message.h"
#include "base/text.h"
#include "dlockd/daemon.h"
#include "format/rule.h"
#include "replica/damage.h"
#include "replica/entry.h"
#include "replica/reach.h"

/* Changes named per second; the log itself has them all. */
#define JOURNAL_PER_SECOND 50

/* The field of the lock is there once for each of several. */
static void log_change(enum diag_level level, uint64_t index, struct entry_columns *columns)
{
        struct lock_name names[LIMIT_LOCKS_AT_ONCE] = { columns->lock };
        char number[24], text[LIMIT_LOCKS_AT_ONCE * (LIMIT_LOCK_NAME_BYTES + 2)] = "";
        struct diag_field fields[LIMIT_LOCKS_AT_ONCE + 2] = { { "DLOCK_CLIENT", columns->client.text }, { "DLOCK_INDEX", number } };
        size_t count = 0;

        do {
                fields[2 + count] = (struct diag_field){ "DLOCK_LOCK", names[count].text };
                text_add(text, sizeof(text), "%s%s", count > 0 ? ", " : "", names[count].text);
                count++;
        } while (count < LIMIT_LOCKS_AT_ONCE && names_view_take(&columns->further, &names[count]));
        (void)snprintf(number, sizeof(number), "%" PRIu64, index);
        diag_fields(level, fields, 2 + count, "%s %.600s by %s at %" PRIu64, columns->kind, text, columns->client.text, index);
}

/* True: another line may be written in this second. */
static bool journal_has_room(struct daemon *daemon)
{
        uint64_t second = daemon->now / 1000;

        if (second != daemon->journal_second) {
                if (daemon->journal_count > JOURNAL_PER_SECOND)
                        diag_info("%u more changes are not logged here; see dlockctl history", daemon->journal_count - JOURNAL_PER_SECOND);
                daemon->journal_second = second;
                daemon->journal_count = 0;
        }
        return ++daemon->journal_count <= JOURNAL_PER_SECOND;
}

/* If true, it fills ret_columns. The search saves decoding each entry under load. */
static bool has_only_keys(const struct raft_entry *entry, struct entry_columns *ret_columns)
{
        struct names_view further;
        struct lock_name name;

        if (!memmem(entry->body, entry->size, RULE_REDIS, strlen(RULE_REDIS)) || !entry_describe(entry, ret_columns))
                return false;
        further = ret_columns->further;
        name = ret_columns->lock;

        while (rule_is_redis_key(name.text))
                if (!names_view_take(&further, &name))
                        return true;
        return false;
}

/* The leader names every accepted change. Keys of dlock-redis are debug messages, and use up no lines of other locks. */
static void log_changes(struct daemon *daemon)
{
        const struct raft *raft = replica_raft(daemon->replica);
        uint64_t applied = replica_applied(daemon->replica);
        bool leads = raft_role(raft) == RAFT_LEADER && daemon->named != 0;

        for (uint64_t index = daemon->named + 1; leads && index <= applied; index++) {
                const struct raft_entry *entry = raft_entry_at(raft, index);
                struct entry_columns columns;

                if (!entry || (entry->kind != LOCK_CHANGE_PREEMPT && entry->kind != LOCK_CHANGE_RELEASE && entry->kind != LOCK_CHANGE_CANCEL))
                        continue;
                if (has_only_keys(entry, &columns))
                        log_change(DIAG_DEBUG, index, &columns);
                else if (journal_has_room(daemon) && entry_describe(entry, &columns))
                        log_change(DIAG_INFO, index, &columns);
        }
        daemon->named = applied;
}

static void log_leader(struct daemon *daemon)
{
        const struct raft *raft = replica_raft(daemon->replica);
        uint64_t leader = raft_leader(raft), term = raft_term(raft);

        const char *name = leader == raft_id(raft) ? "this node" : daemon_node_name(daemon, leader);
        const char *host = leader == raft_id(raft) ? "" : replica_host_name(daemon->replica, leader);

        if (leader == daemon->logged_leader && (term == daemon->logged_term || leader == 0))
                return;
        if (leader != 0 && !*name)
                return;                      /* a new node learns the names with the log */
        if (leader != 0)
                diag_info("%s%s%s leads in term %" PRIu64, name, *host ? " on " : "", host, term);
        else
                diag_info("no leader is known in term %" PRIu64, term);
        daemon->logged_leader = leader;
        daemon->logged_term = term;
}

static void log_member(const struct daemon *daemon, const struct raft_member *old, const struct raft_member *member)
{
        const struct raft_member *any = member ? member : old;
        char unit[DAEMON_UNIT_BYTES], peer[DAEMON_UNIT_BYTES];

        if (any->id == daemon->identity.node && !member)
                diag_explained(DIAG_INFO, MESSAGE_REMOVED, "this node is no longer a member: run \"systemctl disable --now %s.socket %s.socket %s\"",
                               daemon_unit(&daemon->config, "", unit), daemon_unit(&daemon->config, "-peer", peer), unit);
        else if (any->id == daemon->identity.node)
                diag_info("this node %s", member->standing == RAFT_VOTER ? "votes now" : "no longer votes");
        else if (!old)
                diag_info("%s joined the cluster as node %" PRIu64 "%s", any->name, any->id, any->standing == RAFT_VOTER ? ", and votes" : "");
        else if (!member)
                diag_info("%s (node %" PRIu64 ") is no longer a member", any->name, any->id);
        else
                diag_info("%s %s", any->name, member->standing == RAFT_VOTER ? "votes now" : "no longer votes");
}

/* What is decided, since this node was let in. */
static void log_members(struct daemon *daemon)
{
        const struct raft_configuration *now = raft_configuration_at(replica_raft(daemon->replica), replica_applied(daemon->replica));
        const struct raft_configuration *named = daemon->named_members;
        bool tell;

        if (named && named->index == now->index && named->count == now->count)
                return;                      /* that of who made the cluster is at 0, like none */
        tell = named && named->count > 0 && now->index > daemon->identity.node;
        for (size_t i = 0; tell && i < now->count; i++) {
                const struct raft_member *member = &now->members[i], *old = raft_configuration_find(named, member->id);

                if (old ? old->standing != member->standing : member->id != daemon->identity.node)
                        log_member(daemon, old, member);
        }
        for (size_t i = 0; tell && i < named->count; i++)
                if (!raft_configuration_find(now, named->members[i].id))
                        log_member(daemon, &named->members[i], NULL);
        if (tell && named->level != now->level)
                diag_info("all members support feature level %u: it is in use from now on, and an older dlockd is refused", now->level);
        free(daemon->named_members);
        daemon->named_members = raft_configuration_copy(now, 0);
}

/* Of a transfer that succeeds the new leader is the end of it. */
static void log_transfer(struct daemon *daemon)
{
        const struct raft *raft = replica_raft(daemon->replica);
        uint64_t target = raft_transfer_target(raft);

        if (target == daemon->logged_target)
                return;
        if (target != 0)
                diag_info("handing leadership over to %s", daemon_node_name(daemon, target));
        else if (raft_role(raft) == RAFT_LEADER)
                diag_info("keeping leadership: %s did not take over in time", daemon_node_name(daemon, daemon->logged_target));
        daemon->logged_target = target;
}

static const char *describe_gap(const struct daemon *daemon, const struct reach_gap *gap, char text[MISSING_LINK_TEXT_BYTES])
{
        const char *one = replica_address(daemon->replica, gap->one), *other = replica_address(daemon->replica, gap->other);

        return missing_link_describe(daemon_node_name(daemon, gap->one), one ? one : "",
                            daemon_node_name(daemon, gap->other), other ? other : "", text);
}

const char *journal_first_gap(const struct daemon *daemon, char text[MISSING_LINK_TEXT_BYTES])
{
        const struct raft *raft = replica_raft(daemon->replica);
        const struct raft_configuration *configuration = raft_configuration(raft);
        struct reach_gap gaps[REACH_GAPS];

        if (reach_gaps(daemon->replica, gaps) > 0)
                return describe_gap(daemon, &gaps[0], text);
        for (size_t i = 0; i < configuration->count; i++) {
                uint64_t node = configuration->members[i].id;

                if (configuration->members[i].standing == RAFT_VOTER && node != raft_id(raft) && !raft_is_linked(raft, node))
                        return MISSING_LINK_UNKNOWN;
        }
        return "";
}

/* Each voter names each gap once. */
static void log_gaps(struct daemon *daemon)
{
        const struct raft *raft = replica_raft(daemon->replica);
        struct reach_gap gaps[REACH_GAPS];
        size_t count = reach_gaps(daemon->replica, gaps);
        uint64_t logged_ms = daemon->logged_gap_ms;
        char text[MISSING_LINK_TEXT_BYTES];

        if (count == 0 || !raft_configuration_votes(raft_configuration(raft), raft_id(raft)))
                return;
        for (size_t i = 0; i < count; i++) {
                if (gaps[i].from_ms > logged_ms)
                        diag_explained(DIAG_WARNING, MESSAGE_VOTERS_APART, "%s; " MISSING_LINK_DANGER,
                                       describe_gap(daemon, &gaps[i], text));
                daemon->logged_gap_ms = MAX(daemon->logged_gap_ms, gaps[i].from_ms);
        }
}

static void log_damage(struct daemon *daemon)
{
        static const char *const signs[] = {
                [DAMAGE_ROWS] = "the rows on disk do not have their sum",
                [DAMAGE_ENTRY] = "the next entry does not fit it",
                [DAMAGE_OUTVOTED] = "a majority of the voters has another one",
        };
        enum damage damage = replica_damage(daemon->replica);

        if (daemon->logged_repairs != replica_repair_count(daemon->replica)) {
                diag_explained(DIAG_WARNING, MESSAGE_MAP_DAMAGED, "this node's map of locks was repaired with the leader's"
                               " map: check the disk and the memory of this host");
                daemon->logged_repairs = replica_repair_count(daemon->replica);
                daemon->has_logged_damage = false;
        }
        if (damage == DAMAGE_NONE || daemon->has_logged_damage)
                return;
        diag_explained(DIAG_WARNING, MESSAGE_MAP_DAMAGED, "this node's map of locks is damaged at entry %" PRIu64 ": %s;"
                       " its clients wait until another voter has sent a new map", replica_applied(daemon->replica), signs[damage]);
        daemon->has_logged_damage = true;
}

void journal_start(struct daemon *daemon)
{
        daemon->named = replica_applied(daemon->replica);
        log_members(daemon);
}

void journal_turn(struct daemon *daemon)
{
        journal_snapshots_log_installed(daemon);
        log_damage(daemon);
        log_changes(daemon);
        log_members(daemon);
        log_transfer(daemon);
        log_leader(daemon);
        log_gaps(daemon);
}

void journal_gap(const struct daemon *daemon, uint64_t now)
{
        if (daemon->now != 0 && now - daemon->now > daemon->config.timeout_ms)
                diag_notice("this node did not run for %" PRIu64 " ms, longer than [election] timeout: it was paused, or its host was suspended or overloaded",
                            now - daemon->now);
}
