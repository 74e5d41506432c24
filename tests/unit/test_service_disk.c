/* What dlock reads from a disk (V15). tests/system/test_service_disk.py has real devices. */
#include <errno.h>
#include <sys/resource.h>

#include "service/disk.h"
#include "unit/suite.h"
#include "unit/systemd_kit.h"

TEST(only_a_block_device_is_a_disk)
{
        static const char *const sources[] = { "tmpfs", "server:/export", "/", "/dev/null", "LABEL=not-here", "" };

        for (size_t i = 0; i < ARRAY_SIZE(sources); i++) {
                fake_set("srv.mount", "Mount.What", sources[i]);
                ck_assert_ptr_null(disk_of_mount(&fake_systemd, "srv.mount"));
        }
}

TEST(a_disk_that_is_gone_is_free_but_one_that_cannot_be_opened_is_not)
{
        struct rlimit limit;
        int r;

        ck_assert_int_eq(disk_probe("/dev/disk/by-id/not-here"), 0);
        ck_assert_int_eq(getrlimit(RLIMIT_NOFILE, &limit), 0);
        ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &(struct rlimit){ .rlim_max = limit.rlim_max }), 0);
        r = disk_probe("/dev/null");
        ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &limit), 0);
        ck_assert_int_eq(r, -EMFILE);
}
