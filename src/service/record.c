/* record.c - reads the file in which a hold unit notes the deadline of its lease, and the units of its service. See
 * record.h. */
#include "record.h"

#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#include "base/cleanup.h"
#include "base/os/clock.h"
#include "base/os/file.h"
#include "base/text.h"

/* A file system counts as full if it has fewer free blocks or inodes than this. The number is higher than what the
 * records of all hold units need together. Otherwise a full file system would look usable again as soon as a hold unit
 * deletes its own record. */
#define FREE_BLOCKS_MIN 64

/* The record's directory belongs to the user that the hold unit runs as. That user could put a symbolic link or a named
 * pipe there. The caller may be root, so this function follows no symbolic link, and does not block on a pipe. */
FILE *record_open(const char *path, uint64_t *ret_deadline_ms)
{
        _cleanup_fclose_ FILE *file = file_open_untrusted(path);
        struct hold_record record;

        *ret_deadline_ms = 0;
        if (!file || !hold_record_read(file, &record))
                return NULL;
        *ret_deadline_ms = record.deadline_ms;
        return TAKE_POINTER(file);
}

/* This uses lstat, because root should not follow a symbolic link that the hold unit's user has made. */
bool record_has_gate(const char *path, const char *gate)
{
        struct stat status;

        return lstat(gate, &status) == 0 && lstat(path, &status) == 0;
}

bool record_lacks_space(const char *path)
{
        struct statvfs disk;

        /* A total of 0 means that the file system has no limit on blocks, or on inodes. */
        return statvfs(path, &disk) == 0 && ((disk.f_blocks > 0 && disk.f_bavail < FREE_BLOCKS_MIN) ||
                                             (disk.f_files > 0 && disk.f_favail < FREE_BLOCKS_MIN));
}

/* The clock is read before the record. In the other order, a pause of this process in between would make a renewed
 * lease look expired. */
FILE *record_open_expired(struct record_watch *watch, struct systemd *systemd)
{
        uint64_t now_ms = clock_boottime_ms();
        _cleanup_fclose_ FILE *record = record_open(watch->path, &watch->deadline_ms);

        if (record && record_lacks_space(watch->path))
                watch->doubted_ms = watch->deadline_ms;
        if (!record || now_ms < watch->deadline_ms)
                return NULL;
        if (watch->deadline_ms == watch->doubted_ms) {
                systemd_retry(systemd);
                if (unit_get_number(systemd, watch->hold, "Service.MainPID") != 0 || systemd->error)
                        return NULL;
        }
        return TAKE_POINTER(record);
}

/* Three kinds of unit are skipped:
 * - A unit with the flag no_daemon. Its only process is its stop command, which must not be killed (ADD-ONS.md V9).
 * - dlock-address@. It need not be killed, because the kernel deletes its addresses in time.
 * - A unit that has no cgroup of its own. Its path may be "/", which would cover all processes of the host. */
bool record_next_daemon(FILE *record, char ret_cgroup[PATH_MAX])
{
        struct hold_record_unit unit;

        while (hold_record_read_unit(record, &unit))
                if (!unit.no_daemon && !text_after(unit.name, "dlock-address@") && unit.cgroup[0] == '/' &&
                    unit.cgroup[1]) {
                        (void)strcpy(ret_cgroup, unit.cgroup);
                        return true;
                }
        return false;
}
