/* Addresses of ssh, with a script in the place of ssh. tests/cluster/access/test_ssh.py has the real one. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/os/file.h"
#include "base/os/tree.h"
#include "dlock.h"
#include "format/principal.h"
#include "libdlock/tunnel.h"
#include "unit/suite.h"
#include "wire/wire.h"

static char directory[] = "/tmp/dlock-tunnel-XXXXXX";

static void write_ssh(const char *line)
{
        char text[512];

        (void)snprintf(text, sizeof(text), "#!/bin/sh\nPATH=/usr/bin:/bin\n%s\n", line);
        ck_assert_int_eq(file_replace(directory, "ssh", text, strlen(text), 0755), 0);
}

static void set_up(void)
{
        (void)strcpy(directory + strlen(directory) - 6, "XXXXXX");
        ck_assert_ptr_nonnull(mkdtemp(directory));
        ck_assert_int_eq(chdir(directory), 0);
        (void)setenv("PATH", directory, 1);
        (void)setenv("XDG_STATE_HOME", "/proc/self/none", 1);
}

static void tear_down(void)
{
        (void)unlink("ssh");
        (void)unlink("seen");
        (void)rmdir(directory);
}

/* Waits for a lock, and returns what the script has written to the file "seen". */
static size_t fail_to_lock(const char *servers, const char *reason, char seen[1024])
{
        const struct dlock_request request = { .operation = DLOCK_OP_PREEMPT, .lock = "db", .wait_ms = 3000 };
        struct dlock_answer answer;
        struct dlock *dlock;
        FILE *file;
        size_t size;

        ck_assert_int_eq(dlock_new(&dlock, servers, NULL, 0), 0);
        ck_assert_int_eq(dlock_set_client(dlock, "me"), 0);
        ck_assert_int_eq(dlock_ask(dlock, &request, &answer), 0);
        ck_assert_int_eq(answer.outcome, DLOCK_UNREACHABLE);
        ck_assert_msg(strstr(answer.reason, reason), "%s", answer.reason);
        (void)dlock_free(dlock);
        file = fopen("seen", "re");
        ck_assert_ptr_nonnull(file);
        size = fread(seen, 1, 1023, file);
        seen[size] = 0;
        (void)fclose(file);
        return size;
}

FIXTURE(set_up, tear_down)

TEST(no_address_becomes_an_option_or_a_shell_word)
{
        static const char *const wrong[] = {
                "",       "-oProxyCommand=x", "-v",       "ci@-v",     "-v@web1",   "@web1",
                "ci@",    "a@b@web1",         "a b@web1", "$(x)@web1", "ci:x@web1", "web1;x",
                "web1/x", "/run/x",           "web1:",    "web1:0",    "web1:-1",   "::1",
                "web%h",  "[fe80::1%`x`]",    "web1\nx",  "[-v]"
        };
        struct address address;

        for (size_t i = 0; i < ARRAY_SIZE(wrong); i++)
                ck_assert_msg(!tunnel_parse(wrong[i], &address), "%s", wrong[i]);
}

TEST(ssh_gets_only_the_user_and_port_that_the_address_names)
{
        char seen[1024];

        write_ssh("echo \"$*\" >>seen; exit 127");
        (void)fail_to_lock("ssh://web1, ssh://c.i@[::1]:2222,ssh://[::1]", "ssh://c.i@[::1]:2222: the login did", seen);
        ck_assert_ptr_nonnull(strstr(seen, "=no -- web1 dlockctl relay\n"));
        ck_assert_ptr_nonnull(strstr(seen, "=none -l c.i -p 2222 -- ::1 dlockctl relay\n"));
        ck_assert_ptr_nonnull(strstr(seen, "=none -- ::1 dlockctl relay\n"));
}

TEST(refused_key_ends_a_wait_after_one_login)
{
        char seen[1024];

        write_ssh("echo >>seen; printf 'ci@jump: Permission denied (publickey).\\r\\nclosed\\r\\n' >&2; exit 255");
        ck_assert_uint_eq(fail_to_lock("ssh://web1", "ssh://web1: ci@jump: Permission denied (publickey).", seen), 1);
}

TEST(empty_line_before_the_welcome_ends_a_wait)
{
        char seen[1024];

        /* The shortest frame, after one byte. */
        write_ssh("echo >>seen; printf '\\n\\11\\0\\0\\0'; exec sleep 60");
        ck_assert_uint_eq(fail_to_lock("ssh://web1", "the login prints text", seen), 1);
}

TEST(only_a_dropped_login_is_tried_until_the_timeout)
{
        const struct dlock_request request = { .operation = DLOCK_OP_CHECK, .lock = "db", .timeout_ms = 60000 };
        /* A host that is down is given up after seven logins. The eighth is refused, which ends the test. */
        const char *script =
                "echo >>seen; [ $(wc -l <seen) -lt 8 ] || echo 'Permission denied (publickey).' >&2\n"
                "printf '%s\\n' \"$said\" 'Connection closed by UNKNOWN port 65535' >&2; exit 255";
        static const char *const cases[][2] = {
                { "kex_exchange_identification: read: Connection reset by peer", "Permission denied" },
                { "ssh: Could not resolve hostname jump", "Could not resolve hostname jump" },
        };

        for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
                struct dlock_answer answer;
                struct dlock *dlock;
                char line[400];

                (void)unlink("seen");
                (void)snprintf(line, sizeof(line), "said='%s'\n%s", cases[i][0], script);
                write_ssh(line);
                ck_assert_int_eq(dlock_new(&dlock, "ssh://web1", NULL, 0), 0);
                ck_assert_int_eq(dlock_ask(dlock, &request, &answer), 0);
                ck_assert_msg(strstr(answer.reason, cases[i][1]), "%s", answer.reason);
                (void)dlock_free(dlock);
        }
}

TEST(hello_names_no_process)
{
        struct wire_frame frame;
        struct wire_hello hello;
        char seen[1024];
        size_t size;

        write_ssh("dd bs=1000 count=1 status=none of=seen");
        size = fail_to_lock("ssh://web1", "did not run", seen);
        ck_assert_int_eq(wire_frame_parse((const uint8_t *)seen, size, size, &frame), WIRE_FRAME_READY);
        ck_assert(wire_read_hello(&frame, &hello));
        ck_assert_uint_eq(hello.pid, 0);
}

TEST(tunnel_is_no_child_that_the_program_sees)
{
        char problem[TUNNEL_PROBLEM_BYTES], echo;
        struct address address;
        struct tunnel tunnel;
        struct tree tree;
        int fd;

        write_ssh("exec cat");
        ck_assert_int_eq(tree_begin(&tree), 0);
        ck_assert(tunnel_parse("web1", &address));
        fd = tunnel_open(&tunnel, &address, true);
        ck_assert(write(fd, "a", 1) == 1 && read(fd, &echo, 1) == 1);
        ck_assert_int_eq(waitpid(-1, NULL, WNOHANG), -1);
        ck_assert_int_ne(getsid(tunnel.pid), getsid(0));
        ck_assert(tree_is_empty(&tree));
        ck_assert_uint_eq(tree_signal(&tree, SIGKILL), 0);
        ck_assert(write(fd, "b", 1) == 1 && read(fd, &echo, 1) == 1);
        (void)tunnel_end(&tunnel, fd, problem);
        ck_assert_int_eq(waitpid(-1, NULL, WNOHANG | __WALL), -1);
        (void)close(fd);
        tree_end(&tree);
}

static bool is_same(struct principal a, const char *b)
{
        ck_assert(principal_is_same_user(a.text, b) == principal_is_same_user(b, a.text));
        return principal_is_same_user(a.text, b);
}

static struct principal relayed(const char *principal, const char *name)
{
        char tag[PRINCIPAL_TAG_BYTES];

        return principal_with_tag(principal, principal_relay_tag(name, tag));
}

TEST(user_behind_a_relay_is_known_by_name_on_all_members)
{
        const struct principal ci = relayed("uid:1000@web1.0000000a", "ci");

        ck_assert(is_same(ci, relayed("uid:1001@web2.0000000b", "ci").text));
        ck_assert(!is_same(ci, relayed("uid:1000@web2.0000000b", "ann").text));
        ck_assert(is_same(ci, "uid:1000@web1.0000000a") && is_same(ci, "uid:1000"));
        ck_assert(!is_same(ci, "uid:1000@web2.0000000b") && !is_same(ci, "uid:1001@web1.0000000a"));
        ck_assert(!is_same(ci, "uid:1000@web1.x.0000000b") && !is_same(ci, "uid:1000@web1.g0000001"));
        ck_assert(principal_pattern_matches("uid:1000@web1", ci.text) && !principal_is_guest(ci.text));
}
