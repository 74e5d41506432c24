/* What the history says of an entry. */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "raft/log.h"
#include "replica/directory.h"
#include "replica/entry.h"
#include "unit/replica_kit.h"
#include "unit/suite.h"

static const char *detail_of(unsigned kind, const struct bytes *body, const struct raft_configuration *members,
                             char text[LIMIT_REASON_BYTES + 1])
{
        struct raft_entry *entry = raft_entry_new(9, 1, kind, 0, 0, body->data, body->size);
        struct entry_columns columns;

        ck_assert(entry_describe(entry, &columns));
        memset(text, 'x', LIMIT_REASON_BYTES + 1);
        entry_detail(entry, members, &columns.lock, text);
        free(entry);
        ck_assert_ptr_nonnull(memchr(text, 0, LIMIT_REASON_BYTES + 1));
        return text;
}

TEST(details_of_what_is_longest_are_whole_words)
{
        struct raft_configuration *members = raft_configuration_copy(NULL, LIMIT_MEMBERS);
        struct directory_change change = { .node = 7, .away = true };
        struct bytes body = { 0 };
        char text[LIMIT_REASON_BYTES + 1];

        members->level = 1;
        for (members->count = 0; members->count < LIMIT_MEMBERS; members->count++) {
                struct raft_member *member = &members->members[members->count];

                *member = (struct raft_member){ .id = members->count + 1,
                                                .standing = members->count == 0 ? RAFT_VOTER : RAFT_LEARNER };
                memset(member->name, 'n', LIMIT_NODE_NAME_BYTES);
        }
        raft_configuration_put(&body, members);
        ck_assert_ptr_nonnull(
                strstr(detail_of(RAFT_ENTRY_CONFIGURATION, &body, members, text), "n (learner), ... of 128"));
        bytes_clear(&body);
        members->level = 3;
        (void)strcpy(members->cause, "uid:0@web1 removed follower-2");
        raft_configuration_put(&body, members);
        detail_of(RAFT_ENTRY_CONFIGURATION, &body, members, text);
        ck_assert_int_eq(strncmp(text, "uid:0@web1 removed follower-2; level 3: nnn", 43), 0);
        ck_assert_ptr_nonnull(strstr(text, ", ... of 128"));
        bytes_clear(&body);
        for (size_t i = 0; i < RAFT_CAUSE_BYTES; i += 2)
                memcpy(members->cause + i, "\xc3\xa4", 3);
        raft_configuration_put(&body, members);
        detail_of(RAFT_ENTRY_CONFIGURATION, &body, members, text);
        ck_assert(name_is_clean_utf8(text, strlen(text)));
        ck_assert_ptr_nonnull(strstr(text, "; level 3: ... of 128"));
        bytes_clear(&body);
        (void)strcpy(change.address, "10.0.0.7:7402");
        directory_change_put(&body, &change);
        members->members[6].name[3] = 0;
        ck_assert_str_eq(detail_of(RAFT_ENTRY_ADDRESS, &body, members, text), "nnn at 10.0.0.7:7402, stopped");
        members->count = 6; /* it is no member any more */
        ck_assert_str_eq(detail_of(RAFT_ENTRY_ADDRESS, &body, members, text), "node 7 at 10.0.0.7:7402, stopped");
        bytes_clear(&body);
        memset(change.address, 'a', LIMIT_ADDRESS_BYTES - 30);
        (void)strcpy(change.address + LIMIT_ADDRESS_BYTES - 30, ":7402");
        directory_change_put(&body, &change);
        ck_assert_str_eq(detail_of(RAFT_ENTRY_ADDRESS, &body, members, text), "node 7, stopped");
        bytes_done(&body);
        free(members);
}

/* Beside the one that is spoken of, in as many whole characters as there is room for. */
TEST(detail_of_several_locks_names_the_others)
{
        struct lock_change change = { .kind = LOCK_CHANGE_PREEMPT };
        struct bytes names = { 0 }, body = { 0 };
        char text[LIMIT_REASON_BYTES + 1], longest[LIMIT_LOCK_NAME_BYTES + 1];
        struct raft_entry *entry;
        struct lock_name name;

        ck_assert(client_id_set(&change.client, "me", 2));
        ck_assert(principal_set(&change.principal, "uid:1", 5));
        ck_assert(lock_name_set(&change.name, "a", 1));
        ck_assert(lock_name_set(&name, "b", 1));
        lock_name_put(&names, &name);
        for (size_t i = 0; i < LIMIT_LOCK_NAME_BYTES - 1; i += 2)
                memcpy(longest + i, "\xc3\xa4", 3);
        ck_assert(lock_name_set(&name, longest, LIMIT_LOCK_NAME_BYTES - 1));
        lock_name_put(&names, &name);
        change.further = (struct names_view){ .data = names.data, .size = (uint16_t)names.size, .count = 1 };
        change.further.size = 2;
        lock_change_put(&body, &change);
        ck_assert_str_eq(detail_of(LOCK_CHANGE_PREEMPT, &body, NULL, text), "with b");
        entry = raft_entry_new(9, 1, LOCK_CHANGE_PREEMPT, 0, 0, body.data, body.size);
        ck_assert(lock_name_set(&name, "b", 1));
        entry_detail(entry, NULL, &name, text);
        ck_assert_str_eq(text, "with a");
        free(entry);
        bytes_clear(&body);
        change.further = (struct names_view){ .data = names.data, .size = (uint16_t)names.size, .count = 2 };
        lock_change_put(&body, &change);
        detail_of(LOCK_CHANGE_PREEMPT, &body, NULL, text);
        ck_assert_int_eq(strncmp(text, "with b, \xc3\xa4", 10), 0);
        ck_assert(name_is_clean_utf8(text, strlen(text)));
        ck_assert_uint_ge(strlen(text), LIMIT_REASON_BYTES - 1);
        bytes_done(&names);
        bytes_done(&body);
}
