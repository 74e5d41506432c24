/* Tests how dlock reads a disk (V15). tests/system/test_service_disk.py has real devices. */
#include <errno.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include "base/phrase.h"
#include "service/disk.h"
#include "unit/suite.h"
#include "unit/systemd_kit.h"

size_t systemd_list_units(_unused_ struct systemd *systemd, _unused_ const char *pattern, struct unit **ret_units)
{
        *ret_units = calloc(1, sizeof(**ret_units));
        **ret_units = *fake_unit("pool.mount");
        return 1;
}

static bool is_guarded_with(const char *property, const char *value)
{
        bool is_guarded;

        fake_set("pool.mount", property, value);
        is_guarded = disk_of_mount(&fake_systemd, "srv.mount");
        fake_set("pool.mount", property, "");
        return is_guarded;
}

TEST(a_device_that_the_host_mounts_at_boot_is_no_shared_disk)
{
        const char *device = phrase("/tmp/dlock-device-%d", getpid());
        bool by_hand, at_boot, from_ours, in_group;

        /* No driver has this number. */
        if (mknod(device, S_IFBLK | 0600, makedev(0, 1)) < 0)
                SKIP("it needs root");
        fake_set("srv.mount", "Mount.What", device);
        fake_set("pool.mount", "Mount.What", device);
        fake_unit("pool.mount")->phase = UNIT_ACTIVE;
        by_hand = is_guarded_with("WantedBy", "");
        at_boot = is_guarded_with("RequiredBy", "local-fs.target");
        fake_set("pool.mount", "WantedBy", "local-fs.target");
        from_ours = is_guarded_with("Requires", "srv.mount");
        in_group = is_guarded_with("StopPropagatedFrom", "dlock-hold@app.service");
        ck_assert_int_eq(unlink(device), 0);
        ck_assert(by_hand && !at_boot && from_ours && in_group);
}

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
