/* Tests how dlock reads a disk (V15), and whom it takes for its user (V19, V34). Booted hosts have real devices. */
#include <errno.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include "base/phrase.h"
#include "service/disk.h"
#include "service/guard/file_system.h"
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

static const char *write_unit(const char *source)
{
        int fd = memfd_create("unit", 0);

        ck_assert(dprintf(fd, "[Mount]\n#What=/dev/old\nWhat=%s \n", source) > 0);
        return phrase("/proc/self/fd/%d", fd);
}

TEST(a_helper_is_known_by_the_order_that_its_mount_states)
{
        const struct group group = { { "app.service", "srv.mount", "helper.service" }, .count = 3 };

        fake_set("srv.mount", "After", "helper.service");
        ck_assert(!group_is_program(&fake_systemd, &group, "helper.service"));
        ck_assert(group_is_program(&fake_systemd, &group, "app.service"));
}

TEST(a_device_that_the_host_mounts_at_boot_is_no_shared_disk)
{
        const char *device = phrase("/tmp/dlock device %d", getpid());
        bool by_hand, at_boot, from_ours, in_group, as_configured, on_top;

        /* No driver has this number. */
        if (mknod(device, S_IFBLK | 0600, makedev(0, 1)) < 0)
                SKIP("it needs root");
        fake_set_text("srv.mount", "Mount.What", device);
        fake_set_text("pool.mount", "Mount.What", device);
        fake_unit("pool.mount")->phase = UNIT_ACTIVE;
        by_hand = is_guarded_with("WantedBy", "");
        at_boot = is_guarded_with("RequiredBy", "local-fs.target");
        fake_set("pool.mount", "WantedBy", "local-fs.target");
        from_ours = is_guarded_with("Requires", "srv.mount");
        in_group = is_guarded_with("StopPropagatedFrom", "dlock-hold@app.service");
        as_configured = is_guarded_with("FragmentPath", write_unit(device));
        on_top = is_guarded_with("FragmentPath", write_unit("tmpfs"));
        ck_assert_int_eq(unlink(device), 0);
        ck_assert(by_hand && !at_boot && from_ours && in_group && !as_configured && on_top);
}

TEST(only_a_mount_that_somebody_has_added_by_hand_ends_with_the_service)
{
        static const struct {
                const char *property, *value;
                bool is_foreign;
        } cases[] = {
                { "FragmentPath", "", false },
                { "FragmentPath", "/etc/systemd/system/pool.mount", true },
                { "InactiveExitTimestampMonotonic", "1", true },
                { "StopPropagatedFrom", "dlock-hold@other.service", true },
                { "StopPropagatedFrom", "dlock-hold@app.service", false },
        };
        const char *device = phrase("/tmp/dlock-device-%d", getpid());
        size_t right = 0;

        if (mknod(device, S_IFBLK | 0600, makedev(0, 1)) < 0)
                SKIP("it needs root");
        fake_set("srv.mount", "Mount.What", device);
        fake_set("srv.mount", "StopPropagatedFrom", "dlock-hold@app.service");
        fake_set("srv.mount", "InactiveExitTimestampMonotonic", "2");
        fake_set("pool.mount", "Mount.What", device);
        fake_unit("pool.mount")->phase = UNIT_ACTIVE;
        for (; right < ARRAY_SIZE(cases); right++) {
                fake_set("pool.mount", "InactiveExitTimestampMonotonic", "3");
                fake_set("pool.mount", cases[right].property, cases[right].value);
                if ((disk_find_foreign(&fake_systemd, "srv.mount") != NULL) != cases[right].is_foreign)
                        break;
                fake_set("pool.mount", cases[right].property, "");
        }
        ck_assert_int_eq(unlink(device), 0);
        ck_assert_uint_eq(right, ARRAY_SIZE(cases));
}

TEST(a_process_uses_a_file_system_only_while_it_has_a_file_open_or_mapped)
{
        struct file_system system = { .mounts.text = "", .submounts.text = "" };
        int fd = open("/dev/shm", O_TMPFILE | O_RDWR, 0600);
        struct stat status, parent;
        void *mapping;

        if (fd < 0 || stat("/dev", &parent) < 0 || fstat(fd, &status) < 0 || status.st_dev == parent.st_dev)
                SKIP("it needs a tmpfs of its own on /dev/shm");
        system.number = status.st_dev;
        ck_assert(file_system_is_used_by(&system, getpid()));
        mapping = mmap(NULL, 1, PROT_READ, MAP_SHARED, fd, 0);
        ck_assert_int_eq(close(fd), 0);
        ck_assert(file_system_is_used_by(&system, getpid()));
        ck_assert_int_eq(munmap(mapping, 1), 0);
        ck_assert(!file_system_is_used_by(&system, getpid()));
}

static int open_error;

/* Plays a driver that refuses. Hosts with 32 bits call open64, and clang on Debian 13 calls __open_2. */
#define WRAP_OPEN(name)                                                         \
        int __real_##name(const char *path, int flags, mode_t mode);            \
        int __wrap_##name(const char *path, int flags, mode_t mode);            \
        int __wrap_##name(const char *path, int flags, mode_t mode)             \
        {                                                                       \
                errno = open_error;                                             \
                return open_error != 0 ? -1 : __real_##name(path, flags, mode); \
        }
WRAP_OPEN(open)
WRAP_OPEN(open64)
WRAP_OPEN(__open_2)
WRAP_OPEN(__open64_2)

TEST(a_drbd_without_a_quorum_is_free)
{
        static const int errors[][2] = { { ENODATA, 0 }, { EAGAIN, 0 }, { EMEDIUMTYPE, 0 }, { EBUSY, -EBUSY } };

        for (size_t i = 0; i < ARRAY_SIZE(errors); i++) {
                int r;

                open_error = errors[i][0];
                r = disk_probe("/dev/null");
                open_error = 0;
                ck_assert_int_eq(r, errors[i][1]);
        }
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
