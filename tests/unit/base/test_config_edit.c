/* The settings that a node gets when it has joined with a code. */
#include <stdio.h>
#include <string.h>

#include "base/cleanup.h"
#include "config/edit.h"
#include "unit/suite.h"

#define HEAD "; Made by dlockctl join. dlock.ini(5) has more settings.\n"
#define PEERS "peers = 10.0.0.2:7402\n"
#define JOIN "join = 10.0.0.1:7402\n"

static char directory[64], error[512];
static struct edit follower, leader;

static void begin(void)
{
        (void)strcpy(directory, "/tmp/dlock-edit-XXXXXX");
        ck_assert_ptr_nonnull(mkdtemp(directory));
        ck_assert_int_eq(chdir(directory), 0);
        follower = (struct edit){ directory, 1, "10.0.0.2:7402", "10.0.0.1:7402", "follower-1", "no" };
        leader = (struct edit){ directory, 0, "10.0.0.2:7402", "10.0.0.1:7402", "leader", "no" };
}

static void end(void)
{
        static const char *const names[] = { "leader.ini", "follower.ini", "follower-1.ini", "real" };

        for (size_t i = 0; i < ARRAY_SIZE(names); i++)
                (void)unlink(names[i]);
        ck_assert_int_eq(rmdir(directory), 0); /* nothing else remains */
}

static void put(const char *path, const char *text)
{
        FILE *file = fopen(path, "we");

        ck_assert_ptr_nonnull(file);
        ck_assert_int_ge(fputs(text, file), 0);
        ck_assert_int_eq(fclose(file), 0);
}

static void expect(const char *path, const char *expected)
{
        _cleanup_fclose_ FILE *file = fopen(path, "re");
        char text[1024] = "";

        ck_assert_ptr_nonnull(file);
        ck_assert_uint_lt(fread(text, 1, sizeof(text) - 1, file), sizeof(text) - 1);
        ck_assert_str_eq(text, expected);
}

static void write_twice(const struct edit *edit)
{
        for (int i = 0; i < 2; i++)
                ck_assert_msg(edit_write(edit, error) == 0, "%s", error);
}

FIXTURE(begin, end)

TEST(a_new_follower_gets_a_file_and_a_later_join_corrects_it)
{
        ck_assert_int_eq(edit_check(&follower, error), 0);
        ck_assert_int_lt(access("follower-1.ini", F_OK), 0);
        write_twice(&follower);
        expect("follower-1.ini", HEAD "\n[listen]\n" PEERS "\n[cluster]\n" JOIN "\n[node]\nwitness = no\n");
        follower = (struct edit){ directory, 1, "10.0.0.2:7402", "db:7500", "web1", "yes" };
        write_twice(&follower);
        expect("follower-1.ini",
               HEAD "\n[listen]\n" PEERS "\n[cluster]\njoin = db:7500\n\n[node]\nname = web1\nwitness = yes\n");
}

TEST(keys_are_found_however_they_are_typed)
{
        put("leader.ini",
            "\xef\xbb\xbf; mine\r\n[ LISTEN ]\r\nclients = none\r\n[Cluster]\r\nJOIN:\r\n  a,\r\n"
            "  ; the second\r\n  [fd00::1]:7402\r\n\r\n[listen]\r\n  Peers = 127.0.0.1:7402 ; old");
        write_twice(&leader);
        expect("leader.ini", "\xef\xbb\xbf; mine\r\n[ LISTEN ]\r\nclients = none\r\n[Cluster]\r\n" JOIN
                             "  ; the second\r\n\r\n[listen]\r\n" PEERS);
}

TEST(a_file_of_somebody_else_only_gets_what_it_lacks)
{
        put("follower-1.ini", "[cluster]\njoin = db\n[listen]\npeers = 0.0.0.0");
        write_twice(&follower);
        expect("follower-1.ini", "[cluster]\njoin = db\n[listen]\npeers = 0.0.0.0\n[node]\nwitness = no\n");
        put("follower-1.ini", "[listen]\npeers = 10.0.0.9:7402\n");
        ck_assert_int_lt(edit_write(&follower, error), 0);
        ck_assert_ptr_nonnull(strstr(error, "follower-1.ini has other settings: expected peers = 10.0.0.2:7402"));
        expect("follower-1.ini", "[listen]\npeers = 10.0.0.9:7402\n");
}

TEST(settings_that_the_node_would_refuse_are_not_written)
{
        put("follower.ini", "[listen]\nclients = /run/mine.sock\n");
        follower.witness = "yes";
        ck_assert_int_lt(edit_write(&follower, error), 0);
        ck_assert_ptr_nonnull(strstr(error, "follower.ini:2: clients has addresses, but a witness serves no clients"));
        ck_assert_int_lt(access("follower-1.ini", F_OK), 0);
}

TEST(a_link_and_the_mode_stay)
{
        struct stat status;

        put("real", "");
        ck_assert_int_eq(chmod("real", 0640) | symlink("real", "leader.ini"), 0);
        write_twice(&leader);
        expect("real", HEAD "\n[listen]\n" PEERS "\n[cluster]\n" JOIN);
        ck_assert_int_eq(stat("real", &status), 0);
        ck_assert_uint_eq(status.st_mode & 0777, 0640);
}
