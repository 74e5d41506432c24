/* What a node keeps of the cluster's answer when it joins with a code. */
#include <stdio.h>
#include <string.h>

#include "base/cleanup.h"
#include "dlockd/join/joined.h"
#include "unit/suite.h"

#define CLUSTER "cluster=00000000-0000-0000-0000-000000000000\n"

static char directory[64];
static const struct digest code = { .bytes = { 1, 2, 3 } }, other = { .bytes = { 9 } };

static void begin(void)
{
        (void)strcpy(directory, "/tmp/dlock-joined-XXXXXX");
        ck_assert_ptr_nonnull(mkdtemp(directory));
}

static void end(void)
{
        static const char *const names[] = { "joined", "members" };
        char path[128];

        for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
                (void)snprintf(path, sizeof(path), "%s/%s", directory, names[i]);
                (void)unlink(path);
        }
        ck_assert_int_eq(rmdir(directory), 0); /* nothing else remains */
}

static void write_joined(unsigned number, bool guest, const char *address)
{
        struct with_code_answer entered = {
                .reply = { .name = "web1", .guest = guest, .configuration_index = 7, .voucher = { { 8 } } },
                .member = "leader",
                .join = "10.0.0.1:7402"
        };

        (void)snprintf(entered.address, sizeof(entered.address), "%s", address);
        bytes_put(&entered.members, "members", 7);
        ck_assert_int_eq(joined_write(directory, &code, number, &entered), 0);
        bytes_done(&entered.members);
}

static void assert_printed(const char *expected)
{
        char text[1024] = "";
        FILE *file = fmemopen(text, sizeof(text), "w");

        ck_assert_int_eq(joined_print(directory, file), 0);
        (void)fclose(file);
        ck_assert_str_eq(text, expected);
}

FIXTURE(begin, end)

TEST(a_code_finds_its_node_and_no_other)
{
        unsigned number = 99;

        ck_assert(!joined_read(directory, &code, &number));
        write_joined(3, false, "10.0.0.2:7402");
        ck_assert(!joined_read(directory, &other, &number));
        ck_assert(joined_read(directory, &code, &number));
        ck_assert_uint_eq(number, 3);
}

TEST(the_code_is_not_printed)
{
        write_joined(3, false, "10.0.0.2:7402");
        assert_printed(
                "name=web1\nnumber=3\nrole=voter\naddress=10.0.0.2:7402\nmember=leader\njoin=10.0.0.1:7402\n" CLUSTER);
}

TEST(a_node_on_the_host_of_the_member_has_a_loopback_address)
{
        write_joined(3, true, "");
        assert_printed(
                "name=web1\nnumber=3\nrole=guest\naddress=127.77.0.3:7402\n"
                "member=leader\njoin=10.0.0.1:7402\n" CLUSTER);
        write_joined(0, false, "");
        assert_printed(
                "name=web1\nnumber=0\nrole=voter\naddress=127.0.0.1:7402\nmember=leader\njoin=10.0.0.1:7402\n" CLUSTER);
}

TEST(the_members_come_back)
{
        struct bytes body = { 0 };
        struct voucher voucher;
        uint64_t index;

        ck_assert(!joined_members(directory, &voucher, &index, &body));
        write_joined(3, false, "");
        ck_assert(joined_members(directory, &voucher, &index, &body));
        ck_assert_uint_eq(voucher.bytes[0], 8);
        ck_assert_uint_eq(index, 7);
        ck_assert_uint_eq(body.size, 7);
        ck_assert_mem_eq(body.data, "members", 7);
        bytes_done(&body);
}
