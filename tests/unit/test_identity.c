/* The id of a client, and its servers: ids kept in files, lists of servers, client.ini. */
#include <check.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <systemd/sd-id128.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/id128.h"
#include "dlock.h"
#include "libdlock/internal.h"
#include "libdlock/servers.h"
#include "libdlock/state.h"
#include "unit/scratch.h"

static char error[SERVERS_ERROR_BYTES];
static struct dlock *dlock;

/* Replaces the handle that each test begins with. */
static void make_handle(const char *servers)
{
        dlock = dlock_free(dlock);
        ck_assert_int_eq(dlock_new(&dlock, servers, NULL, 0), 0);
}

static void set_up(void)
{
        make_directory();
        ck_assert_int_eq(setenv("XDG_STATE_HOME", directory, 1), 0);
        ck_assert_int_eq(unsetenv("DLOCK_CLIENT"), 0);
        ck_assert_int_eq(unsetenv("DLOCK_SERVER"), 0);
        make_handle("/nowhere");
}

static void tear_down(void)
{
        dlock = dlock_free(dlock);
        remove_directory();
}

/* The one file below directory whose name begins so; its path. */
static char *find_file(const char *prefix, char path[256])
{
        char command[256];
        FILE *output;

        (void)snprintf(command, sizeof(command), "find %s -type f -name '%s*'", directory, prefix);
        output = popen(command, "re");
        ck_assert_ptr_nonnull(output);
        path[0] = 0;
        ck_assert_ptr_nonnull(fgets(path, 256, output));
        path[strcspn(path, "\n")] = 0;
        ck_assert_int_eq(fgetc(output), EOF);
        (void)pclose(output);
        return path;
}

static void write_text(const char *path, const char *text)
{
        FILE *file = fopen(path, "we");

        ck_assert_ptr_nonnull(file);
        ck_assert_int_ge(fputs(text, file), 0);
        ck_assert_int_eq(fclose(file), 0);
}

/* --- the client id --- */

FIXTURE(set_up, tear_down)

TEST(id_is_made_once_and_kept)
{
        struct dlock *second;
        struct stat status;
        struct id128 id;
        char path[256];

        ck_assert_int_eq(dlock_new(&second, "/nowhere", NULL, 0), 0);
        ck_assert_ptr_null(dlock_get_client(dlock));
        ck_assert_int_eq(dlock_set_client(dlock, NULL), 0);
        ck_assert_int_eq(dlock_set_client(second, NULL), 0);
        ck_assert_str_eq(dlock_get_client(dlock), dlock_get_client(second));
        ck_assert(id128_parse(dlock_get_client(dlock), &id));
        ck_assert_int_eq(stat(find_file("client-", path), &status), 0);
        ck_assert_uint_eq(status.st_mode & 0777, 0600);
        ck_assert_int_eq(status.st_size, ID128_TEXT_BYTES);
        dlock_free(second);
}

/* A relative XDG_STATE_HOME is ignored. */
TEST_LOOP(id_is_kept_in_the_home_when_nothing_else_is_said, 0, 2)
{
        char path[256];

        ck_assert_int_eq(_i ? setenv("XDG_STATE_HOME", "state", 1) : unsetenv("XDG_STATE_HOME"), 0);
        ck_assert_int_eq(setenv("HOME", directory, 1), 0);
        ck_assert_int_eq(dlock_set_client(dlock, NULL), 0);
        ck_assert_ptr_nonnull(strstr(find_file("client-", path), "/.local/state/dlock/client-"));
}

/* sudo may leave the caller's HOME; root's id is not to be put there, nor the caller's directory made root's. */
TEST(home_of_somebody_else_is_not_used)
{
        struct id128 id;

        if (geteuid() != 0)
                SKIP("it needs root");
        ck_assert_int_eq(unsetenv("XDG_STATE_HOME"), 0);
        ck_assert_int_eq(chown(directory, 12345, 12345), 0);
        ck_assert_int_eq(setenv("HOME", directory, 1), 0);
        /* The real home of the user who runs the test is only looked at. */
        error[0] = 0;
        (void)state_read(STATE_CLUSTER, &id, error);
        ck_assert_ptr_null(strstr(error, directory));
        ck_assert_int_eq(chown(directory, 0, 0), 0);
        ck_assert_int_eq(state_read(STATE_CLUSTER, &id, error), -ENOENT);
        ck_assert_ptr_nonnull(strstr(error, directory));
}

TEST(concurrent_first_use_ends_with_one_id)
{
        enum { PROCESSES = 24 };
        int pipes[2], start[2];
        char ids[PROCESSES][ID128_TEXT_BYTES], path[256];

        ck_assert_int_eq(pipe2(pipes, O_CLOEXEC), 0);
        ck_assert_int_eq(pipe2(start, O_CLOEXEC), 0);
        for (int i = 0; i < PROCESSES; i++) {
                pid_t child = fork();

                ck_assert_int_ge(child, 0);
                if (child == 0) {
                        char go;

                        (void)close(start[1]);
                        (void)!read(start[0], &go, 1);
                        dlock = dlock_free(dlock);
                        if (dlock_new(&dlock, "/nowhere", NULL, 0) < 0 || dlock_set_client(dlock, NULL) < 0)
                                _exit(1);
                        if (write(pipes[1], dlock_get_client(dlock), ID128_TEXT_BYTES) != ID128_TEXT_BYTES)
                                _exit(1);
                        _exit(0);
                }
        }
        (void)close(start[1]);
        for (int i = 0; i < PROCESSES; i++) {
                int status;

                ck_assert_int_gt(wait(&status), 0);
                ck_assert_int_eq(status, 0);
        }
        for (int i = 0; i < PROCESSES; i++) {
                ck_assert_int_eq(read(pipes[0], ids[i], ID128_TEXT_BYTES), ID128_TEXT_BYTES);
                ck_assert_str_eq(ids[i], ids[0]);
        }
        (void)find_file("", path);           /* one file, and nothing left over */
        (void)close(start[0]);
        (void)close(pipes[0]);
        (void)close(pipes[1]);
}

TEST_LOOP(damaged_id_is_told_and_left_untouched, 0, 5)
{
        static const char *const damaged[] = { "", "\n", "not an id\n", "00000000-0000-0000-0000-000000000000\n",
                                               "eec5cd56-1653-4357-8234-e61e79ddc084\nand more\n" };
        struct stat status;
        char path[256];

        ck_assert_int_eq(dlock_set_client(dlock, NULL), 0);
        (void)find_file("client-", path);
        write_text(path, damaged[_i]);
        ck_assert_int_eq(dlock_set_client(dlock, NULL), -EBADMSG);
        ck_assert_ptr_nonnull(strstr(dlock_get_error(dlock), path));
        ck_assert_ptr_null(dlock_get_client(dlock));
        ck_assert_int_eq(stat(path, &status), 0);
        ck_assert_int_eq(status.st_size, (off_t)strlen(damaged[_i]));
}

TEST(without_a_place_changes_fail_and_name_the_option_but_reads_go_on)
{
        char path[128];

        (void)snprintf(path, sizeof(path), "%s/file", directory);
        write_text(path, "in the way");
        ck_assert_int_eq(setenv("XDG_STATE_HOME", path, 1), 0);
        ck_assert_int_lt(dlock_preempt(dlock, "x", NULL), 0);
        ck_assert_ptr_nonnull(strstr(dlock_get_error(dlock), "--client"));
        ck_assert_int_lt(dlock_release(dlock, "x", NULL), 0);
        ck_assert_int_eq(dlock_set_timeout(dlock, 100), 0);
        ck_assert_int_eq(dlock_check(dlock, "x", NULL), 0);
        make_handle("/nowhere");
        ck_assert_int_eq(dlock_set_timeout(dlock, 100), 0);
        ck_assert_int_eq(setenv("DLOCK_CLIENT", "given", 1), 0);
        ck_assert_int_eq(dlock_preempt(dlock, "x", NULL), 0);
        ck_assert_str_eq(dlock_get_client(dlock), "given");
}

TEST(full_disk_leaves_no_id_and_no_litter)
{
        char path[128], command[512];

        (void)snprintf(path, sizeof(path), "%s/small", directory);
        ck_assert_int_eq(mkdir(path, 0700), 0);
        if (mount("tmpfs", path, "tmpfs", 0, "size=4k,nr_inodes=3") < 0)
                SKIP("it needs the right to mount");
        ck_assert_int_eq(setenv("XDG_STATE_HOME", path, 1), 0);
        (void)snprintf(command, sizeof(command), "(mkdir %s/dlock; echo x >%s/filled; ! echo y >%s/dlock/z) 2>/dev/null", path, path, path);
        (void)!system(command);
        ck_assert_int_eq(dlock_set_client(dlock, NULL), -ENOSPC);
        ck_assert_ptr_nonnull(strstr(dlock_get_error(dlock), "No space left"));
        (void)snprintf(command, sizeof(command), "rm %s/filled", path);
        ck_assert_int_eq(system(command), 0);
        (void)snprintf(command, sizeof(command), "test -z \"$(ls -A %s/dlock)\"", path);
        ck_assert_int_eq(system(command), 0);
        ck_assert_int_eq(dlock_set_client(dlock, NULL), 0);
        ck_assert_int_eq(umount(path), 0);
}

TEST(given_ids_are_checked)
{
        static const char *const bad[] = { " ", "a b", "a\n", "\xc3\xa4", "\x7f", "12345678901234567890123456789012345678901234567890123456789012345" };

        for (size_t i = 0; i < ARRAY_SIZE(bad); i++) {
                ck_assert_int_eq(dlock_set_client(dlock, bad[i]), -EINVAL);
                ck_assert_ptr_nonnull(strstr(dlock_get_error(dlock), "1 to 64 printable"));
        }
        ck_assert_int_eq(dlock_set_client(dlock, "1234567890123456789012345678901234567890123456789012345678901234"), 0);
        ck_assert_int_eq(dlock_set_client(dlock, "EEC5CD56-1653-4357-8234-E61E79DDC084"), 0);
        ck_assert_str_eq(dlock_get_client(dlock), "eec5cd56-1653-4357-8234-e61e79ddc084");
        ck_assert_int_eq(dlock_set_client(dlock, "Cron@Host"), 0);
        ck_assert_str_eq(dlock_get_client(dlock), "Cron@Host");
        ck_assert_int_eq(setenv("DLOCK_CLIENT", "a b", 1), 0);
        ck_assert_int_eq(dlock_set_client(dlock, NULL), -EINVAL);
        ck_assert_ptr_nonnull(strstr(dlock_get_error(dlock), "DLOCK_CLIENT"));
}

/* --- the cluster --- */

TEST(first_cluster_stays)
{
        struct id128 a = { { 1 } }, b = { { 2 } }, kept;

        ck_assert_int_eq(state_read(STATE_CLUSTER, &kept, error), -ENOENT);
        ck_assert_int_eq(state_keep(STATE_CLUSTER, a, &kept, error), 0);
        ck_assert(id128_equal(kept, a));
        ck_assert_int_eq(state_keep(STATE_CLUSTER, b, &kept, error), 0);
        ck_assert(id128_equal(kept, a));
        ck_assert_int_eq(state_forget(STATE_CLUSTER, error), 0);
        ck_assert_int_eq(state_forget(STATE_CLUSTER, error), 0);
        ck_assert_int_eq(state_keep(STATE_CLUSTER, b, &kept, error), 0);
        ck_assert(id128_equal(kept, b));
}

TEST(damaged_cluster_id_stops_every_request_until_it_is_forgotten)
{
        struct id128 kept;
        char path[256], text[ID128_TEXT_BYTES];

        ck_assert_int_eq(state_keep(STATE_CLUSTER, (struct id128){ { 1 } }, &kept, error), 0);
        write_text(find_file("cluster-", path), "?");
        ck_assert_int_eq(dlock_check(dlock, "x", NULL), -EBADMSG);
        ck_assert_ptr_nonnull(strstr(dlock_get_error(dlock), path));
        ck_assert_int_eq(dlock_get_cluster(dlock, text, sizeof(text)), -EBADMSG);
        ck_assert_int_eq(dlock_get_cluster(dlock, text, 36), -EINVAL);
        ck_assert_int_eq(dlock_forget_cluster(dlock), 0);
        ck_assert_int_eq(dlock_set_timeout(dlock, 50), 0);
        ck_assert_int_eq(dlock_check(dlock, "x", NULL), 0);
}

/* --- servers --- */

static void expect_list(const char *text, const char *expected)
{
        struct servers servers = { .directory = directory };
        char found[4096] = "", one[LIMIT_ADDRESS_BYTES + 16];

        ck_assert_int_eq(servers_set(&servers, text, error), 0);
        ck_assert_int_eq(servers_find(&servers), 0);
        for (size_t i = 0; i < servers.found_count; i++)
                (void)strcat(strcat(found, i ? " " : ""), address_format(&servers.found[i], one));
        ck_assert_str_eq(found, expected);
        servers_done(&servers);
}

TEST(lists_of_servers_are_read)
{
        expect_list("/run/a.sock", "/run/a.sock");
        expect_list("/run/a.sock,localhost:7401", "/run/a.sock localhost:7401");
        expect_list(" 127.0.0.1:1 , [::1]:2 ", "127.0.0.1:1 [::1]:2");
        expect_list("local", "");
        expect_list("Local", "");
        expect_list("db, 10.0.0.1,, [::1],", "db:7401 10.0.0.1:7401 [::1]:7401");
        expect_list("/run/a;b.sock, '/run/c d.sock'", "/run/a;b.sock /run/c d.sock");
}

TEST(host_without_a_node_says_what_to_do)
{
        struct dlock_answer answer;

        make_handle("local");
        dlock->servers.directory = dlock->servers.state_directory = dlock->servers.systemd_directory = directory;
        ck_assert_int_eq(dlock_set_timeout(dlock, 50), 0);
        ck_assert_int_eq(dlock_check(dlock, "x", &answer), 0);
        ck_assert_ptr_nonnull(strstr(answer.reason, "for a node here, run \"dlockctl create ADDRESS\""));
        dlock->servers.state_directory = "/nonexistent";
        dlock->servers.node_settings = directory;
        ck_assert_int_eq(dlock_check(dlock, "x", &answer), 0);
        ck_assert_ptr_null(strstr(answer.reason, "install"));
        ck_assert_pstr_eq(strrchr(answer.reason, ';'), "; to try dlock on this host alone: systemctl start dlock-leader");
        dlock->servers.node_settings = "/nonexistent";
        ck_assert_int_eq(dlock_check(dlock, "x", &answer), 0);
        ck_assert_int_eq(answer.outcome, DLOCK_UNREACHABLE);
        ck_assert_str_eq(answer.reason, "no server could be reached: there is no socket in /run/dlock; expected dlockd to run on this host, or the address of another host in DLOCK_SERVER or /etc/dlock/client.ini; "
                                        "for a node here, install dlock-server, and run \"dlockctl create ADDRESS\" for a new cluster, "
                                        "or \"dlockctl join ADDRESS CODE\" for an existing one");
}

TEST(host_without_systemd_is_pointed_to_the_manual)
{
        struct dlock_answer answer;

        make_handle("local");
        dlock->servers.directory = dlock->servers.state_directory = directory;
        dlock->servers.systemd_directory = "/nonexistent";
        ck_assert_int_eq(dlock_set_timeout(dlock, 50), 0);
        ck_assert_int_eq(dlock_check(dlock, "x", &answer), 0);
        ck_assert_pstr_eq(strrchr(answer.reason, ';'), "; to try dlock here, see \"Without systemd\" in dlockd(8)");
}

TEST_LOOP(host_whose_nodes_are_stopped_names_their_units, 0, 2)
{
        static const char *const names[] = { "follower-7", "follower-7.old", "leader" };
        struct dlock_answer answer;
        char path[256];

        for (size_t i = 0; i < 2 + (size_t)_i; i++) {
                (void)snprintf(path, sizeof(path), "%s/%s", directory, names[i]);
                ck_assert_int_eq(mkdir(path, 0700), 0);
        }
        (void)snprintf(path, sizeof(path), "%s/leader.sock", directory);
        make_handle(path);
        dlock->servers.state_directory = dlock->servers.systemd_directory = directory;
        ck_assert_int_eq(dlock_set_timeout(dlock, 50), 0);
        ck_assert_int_eq(dlock_check(dlock, "x", &answer), 0);
        ck_assert_pstr_eq(strstr(answer.reason, "No such file"),
                          _i ? "No such file or directory; to start the nodes of this host: systemctl restart dlock-follower@7 dlock-leader"
                             : "No such file or directory; to start the nodes of this host: systemctl restart dlock-follower@7");
}

TEST(what_is_no_server_is_refused)
{
        static const char *const bad[] = { "", ",", "host:", "host:0", "host:65536", "host:x", "::1:5", "relative/path", "a b:1", "none", "7401",
                                           "127.77.011.1:7401", "10.0.0.1;10.0.0.2:7401", "\"db\":7401", "10.0.0.256:7401", "/run/a.sock;10.0.0.1" };
        char text[600];

        dlock = dlock_free(dlock);
        for (size_t i = 1; i < ARRAY_SIZE(bad); i++) {
                ck_assert_msg(dlock_new(&dlock, bad[i], error, sizeof(error)) == -EINVAL, "\"%s\"", bad[i]);
                ck_assert_ptr_nonnull(strstr(error, "expected "));
        }
        memset(text, 'a', sizeof(text));
        text[0] = '/';
        for (size_t size = sizeof(text) - 1; size > 107; size -= 41) {
                text[size] = 0;
                ck_assert_int_eq(dlock_new(&dlock, text, error, sizeof(error)), -EINVAL);
                ck_assert_ptr_nonnull(strstr(error, "invalid server /aaa"));
                ck_assert_ptr_nonnull(strstr(error, "a socket path has at most 107 bytes"));
        }
        ck_assert_int_eq(setenv("DLOCK_SERVER", "non/sense", 1), 0);
        ck_assert_int_eq(dlock_new(&dlock, NULL, error, sizeof(error)), -EINVAL);
        ck_assert_ptr_nonnull(strstr(error, "DLOCK_SERVER: invalid server non/sense: "));
        ck_assert_int_eq(dlock_new(&dlock, NULL, error, 10), -EINVAL);
        ck_assert_uint_lt(strlen(error), 10);
        ck_assert_ptr_null(dlock);
}

TEST(local_sockets_are_found_leader_first_then_by_number)
{
        static const char *const names[] = { "follower-10.sock", "follower-2.sock", "leader.sock", "leader.sock.old", "follower-.sock", "other.sock", "follower-1.sockx" };
        char path[128], expected[512];

        for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
                (void)snprintf(path, sizeof(path), "%s/%s", directory, names[i]);
                write_text(path, "");
        }
        (void)snprintf(expected, sizeof(expected), "%s/leader.sock %s/follower-2.sock %s/follower-10.sock a:1", directory, directory, directory);
        expect_list("local,a:1", expected);
}

static int load(const char *text, size_t *ret_count)
{
        struct servers servers = { .directory = directory };
        char path[128];
        int r;

        (void)snprintf(path, sizeof(path), "%s/client.ini", directory);
        if (text)
                write_text(path, text);
        r = servers_load(&servers, path, error);
        *ret_count = servers.wanted_count;
        servers_done(&servers);
        return r;
}

TEST(ini_file_names_servers)
{
        size_t count;

        ck_assert_int_eq(load(NULL, &count), 0);
        ck_assert_uint_eq(count, 1);
        ck_assert_int_eq(load("", &count), 0);
        ck_assert_uint_eq(count, 1);
        ck_assert_int_eq(load("; a comment\n# another\n\n[client]\nservers = a:1, b:2,/c", &count), 0);
        ck_assert_uint_eq(count, 3);
        ck_assert_int_eq(load("[client]\nservers = a:1, b:2\nservers = c:3\n", &count), 0);
        ck_assert_uint_eq(count, 3);
        ck_assert_int_eq(load("\xef\xbb\xbf[client]\r\nservers=a:1\r\n", &count), 0);
        ck_assert_uint_eq(count, 1);
        ck_assert_int_eq(load("[client] \nservers\t=\ta:1 \n[client]\n", &count), 0);
        /* As people type it. */
        ck_assert_int_eq(load("[client]\nservers = 10.0.0.9:7401,\n", &count), 0);
        ck_assert_uint_eq(count, 1);
        ck_assert_int_eq(load("[Client]\n  Servers: \"10.0.0.9\", db ; two\n  servers = a,\n    b\n", &count), 0);
        ck_assert_uint_eq(count, 4);
}

TEST(ini_file_that_is_not_understood_is_refused_with_its_line)
{
        static const struct {
                const char *text, *place;
        } bad[] = {
                { "servers = a:1\n", ":1: " },
                { "[client]\nserver = a:1\n", ":2: " },
                { "[client]\nservers = a/b\n", ":2: " },
                { "[client]\nservers =\n", ":2: " },
                { "[client]\nservers = a:1\n\nservers = b:\n", ":4: " },
                { "[clients]\n", ":1: " },
                { "[client] x\n", ":1: " },
                { "[client]\nserversx = a:1\n", ":2: " },
        };
        size_t count;

        for (size_t i = 0; i < ARRAY_SIZE(bad); i++) {
                ck_assert_msg(load(bad[i].text, &count) == -EINVAL, "%s", bad[i].text);
                ck_assert_ptr_nonnull(strstr(error, bad[i].place));
        }
}

/* So files of version 1.0.0, which asked libsystemd, are found. */
TEST(machine_has_the_id_that_libsystemd_gives)
{
        const sd_id128_t application = SD_ID128_MAKE(d8, 52, ff, c6, 97, 23, 40, 09, 95, 21, 1b, 76, c5, e7, d6, 3d);
        char expected[SD_ID128_STRING_MAX], id[MACHINE_ID_BYTES];
        sd_id128_t machine;
        bool has_id = sd_id128_get_machine_app_specific(application, &machine) >= 0;

        ck_assert_int_eq(machine_get_id(id), has_id);
        if (has_id)
                ck_assert_str_eq(id, sd_id128_to_string(machine, expected));
}
