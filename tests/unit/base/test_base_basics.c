/* Arrays and texts that grow, files that are written for good, and other programs. */
#include <check.h>
#include <errno.h>
#include <fcntl.h>
#include <spawn.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/os/child.h"
#include "base/os/file.h"
#include "base/text.h"
#include "unit/suite.h"

TEST(an_array_keeps_its_items_and_seldom_grows)
{
        size_t *items = NULL, capacity = 0, growths = 0;

        for (size_t count = 0; count < 1000; count++) {
                size_t before = capacity;

                ARRAY_RESERVE(items, capacity, count + 1);
                ck_assert_uint_gt(capacity, count);
                growths += capacity != before;
                items[count] = count;
        }
        ck_assert_uint_le(growths, 11);
        ck_assert(!ARRAY_TRY_RESERVE(items, capacity, SIZE_MAX / 2));
        ck_assert_uint_eq(capacity, 1024);
        ck_assert(ARRAY_TRY_RESERVE(items, capacity, 5000));
        ck_assert_uint_eq(capacity, 5000);
        for (size_t i = 0; i < 1000; i++)
                ck_assert_uint_eq(items[i], i);
        free(items);
}

TEST(a_text_is_cut_at_the_end_of_its_buffer)
{
        char text[12] = "\0bcdefghijk";

        ck_assert_str_eq(text_add(text, 8, "%d", 12), "12");
        ck_assert_str_eq(text_add(text, 8, ", %s", "three"), "12, thr");
        ck_assert_str_eq(text_add(text, 8, "more"), "12, thr");
        ck_assert_str_eq(text + 8, "ijk");
}

TEST(a_file_is_written_and_its_directory_synced)
{
        char path[] = "/tmp/dlock-test-XXXXXX", text[8] = "";
        int fd = mkstemp(path);

        ck_assert_int_eq(file_write(fd, "abc", 3), 0);
        ck_assert_int_eq(pread(fd, text, sizeof(text), 0), 3);
        ck_assert_str_eq(text, "abc");
        ck_assert_int_eq(file_sync_directory_of(path), 0);
        ck_assert_int_eq(close(fd), 0);
        ck_assert_int_eq(unlink(path), 0);
        ck_assert_int_eq(file_write(fd, "abc", 3), -EBADF);
        ck_assert_int_eq(file_sync_directory_of(text_add((char[64]){ 0 }, 64, "%s/file", path)), -ENOENT);
}

TEST(a_child_gets_its_descriptors_and_its_group)
{
        const char *const words[] = { "sh", "-c", "cat; echo out; echo error >&2; exit 3", NULL };
        char text[16] = "";
        int ends[2], status;
        pid_t pid;

        ck_assert_int_eq(pipe2(ends, O_CLOEXEC), 0);
        pid = child_start(words, (int[]){ -1, ends[1], -1 }, POSIX_SPAWN_SETPGROUP);
        ck_assert_int_eq(getpgid(pid), pid);
        ck_assert_int_eq(waitpid(pid, &status, 0), pid);
        ck_assert_int_eq(WEXITSTATUS(status), 3);
        ck_assert_int_eq(read(ends[0], text, sizeof(text)), 4);
        ck_assert_str_eq(text, "out\n");
        ck_assert_int_eq(child_start((const char *[]){ "/nowhere", NULL }, (int[]){ -1, -1, -1 }, 0), -ENOENT);
}
