/* look.c - finds the troubles of this host. One search is called a "look".
 *
 * It has two sources. The first is the files in which running programs report their troubles (report.h). The second is
 * systemd, for faults that no program can report about itself: a unit of dlock has failed, is stopped, keeps
 * restarting, or has lost its socket file (unit_faults.h). */
#include "trouble/look.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <limits.h>
#include <string.h>

#include "base/alloc.h"
#include "base/os/clock.h"
#include "base/text.h"
#include "bus/bus.h"
#include "trouble/report.h"
#include "trouble/unit_faults.h"

/* How long trouble_look waits for systemd. It is short, because a person is waiting for dlockctl. */
#define ONE_LOOK_MS 2000
/* If systemd does not answer for this long, that is reported. systemd does not answer during a reload either, but a
 * reload takes less time. */
#define SILENT_MS 60000
/* The file of a report has a time and a trouble, in which escapes can triple each byte. */
#define REPORT_BYTES (3 * sizeof(struct trouble) + 64)

/* --- reports --- */

/* A report counts only while its process holds a write lock on the file. The kernel drops that lock when the process
 * ends, and so the report ends too (ADD-ONS.md O5). Other users cannot fake the lock, because a write lock needs the
 * file open for writing. */
static bool is_abandoned(int fd)
{
        struct flock lock = { .l_type = F_RDLCK };

        return fcntl(fd, F_OFD_GETLK, &lock) < 0 || lock.l_type != F_WRLCK;
}

/* Appends the report in one file to the list. */
static void read_report(const char *path, struct bytes *list)
{
        _cleanup_close_ int fd = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
        char text[REPORT_BYTES] = "", *end;
        struct trouble trouble;

        if (fd < 0 || is_abandoned(fd))
                return;
        if (read(fd, text, sizeof(text) - 1) <= 0)
                return;

        /* The file begins with a time on CLOCK_MONOTONIC, and a space. The report is ignored until that time. */
        const uint64_t due_ms = strtoull(text, &end, 10);
        const char *rest = *end == ' ' ? end + 1 : end;

        if (due_ms <= clock_monotonic_ms() && trouble_next(&rest, &trouble))
                trouble_put(list, &trouble);
}

void trouble_look_at_reports(struct bytes *list)
{
        char pattern[PATH_MAX] = "";
        _cleanup_(globfree) glob_t files = {};

        if (glob(text_add(pattern, sizeof(pattern), "%s/*/*", trouble_directory()), 0, NULL, &files) == 0)
                for (size_t i = 0; i < files.gl_pathc; i++)
                        read_report(files.gl_pathv[i], list);
}

/* --- units --- */

static const struct restart_count *find_last_count(const struct trouble_units *units, const char *unit)
{
        for (size_t i = 0; i < units->seen_count; i++)
                if (strcmp(units->seen[i].unit, unit) == 0)
                        return &units->seen[i];
        return NULL;
}

/* Replaces the result of the previous look. If a call to systemd fails, the new result may be incomplete, so the old
 * one stays. */
static void examine_units(struct trouble_units *units, const struct unit *all, size_t count)
{
        struct systemd *systemd = &units->systemd;
        _cleanup_free_ struct restart_count *seen = alloc_zeroed(count + 1, sizeof(*seen));
        _cleanup_(bytes_done) struct bytes list = {};

        for (size_t i = 0; i < count; i++)
                seen[i] = unit_faults_find(systemd, &all[i], find_last_count(units, all[i].name), &list);
        /* While the host shuts down, it is normal that units are stopped, so nothing is reported. */
        if (list.size > 0 && unit_has(systemd, NULL, "Manager.SystemState", "stopping"))
                bytes_clear(&list);
        if (systemd->error)
                return;
        free(units->seen);
        units->seen = TAKE_POINTER(seen);
        units->seen_count = count;
        bytes_clear(&units->found);
        bytes_put(&units->found, list.data, list.size);
}

static void report_long_silence(struct trouble_units *units)
{
        static const struct trouble silence = { .key = "systemd",
                                                .command = "journalctl -n 20 _PID=1 + _SYSTEMD_UNIT=dbus.service",
                                                .text = "systemd does not answer" };

        if (units->silent_since_ms != 0 && clock_monotonic_ms() - units->silent_since_ms >= SILENT_MS) {
                bytes_clear(&units->found);
                trouble_put(&units->found, &silence);
        }
}

void trouble_look_at_units(struct trouble_units *units, uint32_t patience_ms)
{
        struct systemd *systemd = &units->systemd;
        _cleanup_free_ struct unit *all = NULL;

        /* Tests set this variable. They must not see the real units of the machine. */
        if (getenv("DLOCK_TROUBLE_DIRECTORY"))
                return;
        systemd_retry(systemd);
        systemd->patience_ms = patience_ms;
        systemd->end_us = bus_now_us() + patience_ms * UINT64_C(1000);

        const size_t count = systemd_list_units(systemd, "dlock-*", &all);
        const bool is_first_timeout = units->silent_since_ms == 0 && systemd->error == -ETIMEDOUT;

        /* systemd counts as alive if it has listed its units, even if it is too slow for the rest of the look. If
         * systemd has never answered, SILENT_MS counts from the first timeout. */
        if (!systemd->error || is_first_timeout)
                units->silent_since_ms = clock_monotonic_ms();
        examine_units(units, all, count);
        if (systemd->error)
                report_long_silence(units);
}

void trouble_units_done(struct trouble_units *units)
{
        systemd_done(&units->systemd);
        bytes_done(&units->found);
        free(units->seen);
}

char *trouble_look(void)
{
        struct trouble_units units = {};
        struct bytes list = {};

        trouble_look_at_reports(&list);
        trouble_look_at_units(&units, ONE_LOOK_MS);
        bytes_put(&list, units.found.data, units.found.size);
        bytes_put_u8(&list, 0);
        trouble_units_done(&units);
        return (char *)list.data;
}
