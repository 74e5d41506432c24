/* look.c - finds the troubles of this host. One search is called a "look".
 *
 * It has two sources. The first is the files in which running programs report their troubles (report.h). The second is
 * systemd, for faults that no program can report about itself: a unit of dlock has failed, is stopped, keeps
 * restarting, or has lost its socket file. */
#include "trouble/look.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <inttypes.h>
#include <limits.h>
#include <string.h>
#include <sys/stat.h>

#include "base/alloc.h"
#include "base/os/clock.h"
#include "base/text.h"
#include "bus/bus.h"
#include "format/job_unit.h"
#include "trouble/report.h"

/* How long trouble_look waits for systemd. It is short, because a person is waiting for dlockctl. */
#define ONE_LOOK_MS 2000
/* If systemd does not answer for this long, that is reported. systemd does not answer during a reload either, but a
 * reload takes less time. */
#define SILENT_MS 60000
/* A unit is reported when it has been in the state "failed" for this long. The delay gives the supervisor time to reset
 * a unit that failed only because a lease was lost. */
#define FAILED_MS 5000
/* An enabled unit that is stopped is reported after this time, unless it is a service. The delay is needed because an
 * upgrade or a join stops sockets for a moment. */
#define DEAD_MS 30000
/* A service is in a restart loop if this many looks in a row have each found a new restart. A look that finds the
 * service waiting for its restart does not break the series. */
#define LOOP_LOOKS 4

/* What a look remembers about one service. The field "count" is the service's NRestarts=. The field "rises" says how
 * many looks have found that count increased. It returns to 0 when a look finds no new restart, and the service is not
 * waiting for one. */
struct restarts {
        char unit[UNIT_NAME_BYTES];
        uint64_t count;
        unsigned rises;
};

/* --- reports --- */

/* Appends the report in one file to the list. A report counts only while its process holds a write lock on the file.
 * The kernel drops that lock when the process ends, and so the report ends too (O5). Other users cannot fake the lock,
 * because a write lock needs the file open for writing.
 *
 * The file begins with a time on CLOCK_MONOTONIC. The report is ignored until that time. */
static void read_report(const char *path, struct bytes *list)
{
        _cleanup_close_ int fd = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
        struct flock lock = { .l_type = F_RDLCK };
        char text[3 * sizeof(struct trouble) + 64] = "", *end;
        struct trouble trouble;

        if (fd < 0 || fcntl(fd, F_OFD_GETLK, &lock) < 0 || lock.l_type != F_WRLCK ||
            read(fd, text, sizeof(text) - 1) <= 0 || strtoull(text, &end, 10) > clock_monotonic_ms())
                return;
        const char *rest = end + (*end == ' ');
        if (trouble_next(&rest, &trouble))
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

/* Writes the command that a person can run to start the unit. systemd starts a socket unit only while the socket's
 * service is stopped. So if the socket or its service is active, the command stops both first. The socket can be active
 * here if its file is gone (judge_socket). */
static void advise_start(struct systemd *systemd, const char *unit, char command[TROUBLE_COMMAND_BYTES])
{
        _cleanup_free_ char *service = unit_is_kind(unit, ".socket") ? systemd_get(systemd, unit, "Triggers") : NULL;

        if (service && *service &&
            (unit_has(systemd, unit, "ActiveState", "active") || unit_has(systemd, service, "ActiveState", "active")))
                (void)snprintf(command, TROUBLE_COMMAND_BYTES, "systemctl stop %s %s && systemctl start %s %s", unit,
                               service, unit, service);
        else
                (void)trouble_command("systemctl start", unit, command);
}

/* Appends a trouble about a unit. Its text is the unit's name followed by the parameter "words", such as "has failed".
 * The advised command is "VERB UNIT", such as "systemctl status dlock-web.service". If the parameter verb is NULL,
 * advise_start writes the command.
 *
 * The field "kind" is set to "host-trouble", although an empty kind means the same. Version 1.4.0 leaves the field
 * empty. So the field tells a reader which version has made the report, which is_doubtful in report/problems_host.c
 * needs to know. */
static void put_unit(struct systemd *systemd, const char *unit, const char *verb, const char *words, struct bytes *list)
{
        struct trouble trouble = { .kind = "host-trouble" };

        if (!unit_has(systemd, unit, "ActiveState", "active"))
                trouble.since_wall_ms = unit_get_number(systemd, unit, "InactiveEnterTimestamp") / 1000;
        (void)text_add(trouble.key, sizeof(trouble.key), "%s", unit);
        (void)text_add(trouble.text, sizeof(trouble.text), "%s %s", unit, words);
        if (verb)
                (void)trouble_command(verb, unit, trouble.command);
        else
                advise_start(systemd, unit, trouble.command);
        trouble_put(list, &trouble);
}

/* Returns true if the unit has been off for at least time_ms. A unit that has never run has no stop time. For such a
 * unit, the time counts from the last reload of systemd, because "systemctl enable" causes a reload. */
static bool is_off_for(struct systemd *systemd, const char *unit, uint64_t time_ms)
{
        uint64_t since_us = unit_get_number(systemd, unit, "InactiveEnterTimestampMonotonic");

        if (since_us == 0)
                since_us = unit_get_number(systemd, NULL, "Manager.UnitsLoadTimestampMonotonic");
        return clock_monotonic_ms() >= since_us / 1000 + time_ms;
}

/* Returns true if the unit is enabled. With also_by_others, static and indirect units count too: nobody enables those,
 * but another unit may start them. */
static bool is_wanted(struct systemd *systemd, const char *unit, bool also_by_others)
{
        _cleanup_free_ char *state = systemd_get(systemd, unit, "UnitFileState");

        return text_after(state, "enabled") ||
               (also_by_others && (strcmp(state, "static") == 0 || strcmp(state, "indirect") == 0));
}

/* Reports a job of dlock (format/job_unit.h) that could not be started on this host. systemd never marks the unit of a
 * job as failed, because the unit file tells systemd to ignore the exit status. But systemd keeps that status until the
 * next start, so this function reads it.
 *
 * The advised command shows the cause, and then starts the unit again, which replaces the exit status. The extra start
 * is harmless, because the job runs only if it is due. */
static void judge_job(struct systemd *systemd, const char *unit, struct bytes *list)
{
        uint64_t status = unit_get_number(systemd, unit, "Service.ExecMainStatus");
        char words[96] = "", verb[TROUBLE_COMMAND_BYTES] = "";

        if (!job_unit_has_not_begun(status))
                return;
        /* The full command names the unit twice, and its other words need less than 64 bytes. If that does not fit, the
         * advice is only "systemctl start". */
        if (2 * strlen(unit) + 64 < sizeof(verb))
                (void)trouble_command("systemctl --no-pager status", unit, verb);
        put_unit(systemd, unit, text_add(verb, sizeof(verb), "%ssystemctl start", *verb ? "; " : ""),
                 text_add(words, sizeof(words), "could not start its job: status %" PRIu64, status), list);
}

/* Judges a unit that is failed or inactive. An inactive service is not reported just for being stopped. But if the
 * service is the unit of a job, its last exit status is examined. */
static void judge_off(struct systemd *systemd, const struct unit *unit, struct bytes *list)
{
        const char *name = unit->name;

        if (unit->phase == UNIT_FAILED) {
                if (is_wanted(systemd, name, true) && is_off_for(systemd, name, FAILED_MS))
                        put_unit(systemd, name, "systemctl status", "has failed", list);
        } else if (!unit_is_kind(name, ".service")) {
                if (is_wanted(systemd, name, false) && is_off_for(systemd, name, DEAD_MS))
                        put_unit(systemd, name, NULL, "is enabled, but stopped", list);
        } else if (text_after(name, JOB_UNIT_PREFIX)) {
                judge_job(systemd, name, list);
        }
}

/* Reports a service that is in a restart loop, and fills *now with what the next look must know about the service.
 * dlock's units have no start limit. So systemd restarts a crashing unit for ever, and never marks it as failed. */
static void judge_restarts(struct trouble_units *units, const struct unit *unit, struct restarts *now,
                           struct bytes *list)
{
        (void)strcpy(now->unit, unit->name);
        now->count = unit_get_number(&units->systemd, unit->name, "Service.NRestarts");
        for (size_t i = 0; i < units->seen_count; i++) {
                const struct restarts *last = &units->seen[i];

                if (strcmp(last->unit, unit->name) == 0 && (now->count > last->count || unit->phase == UNIT_RESTARTS))
                        now->rises = last->rises + (now->count > last->count);
        }
        if (now->rises >= LOOP_LOOKS)
                put_unit(&units->systemd, unit->name, "journalctl -n 20 -u", "restarts again and again", list);
}

/* Returns true if the file of a Unix socket is missing. systemd still shows such a socket as active. Only paths below
 * /run are judged, except /run/user, because the caller may be a node, whose sandbox hides other places. A hidden file
 * would look as if it were gone. If this user may not enter the directory, the file is assumed to exist. */
static bool is_socket_gone(const char *path)
{
        struct stat status;

        if (!text_after(path, "/run/") || text_after(path, "/run/user/"))
                return false;
        return stat(path, &status) == 0 ? !S_ISSOCK(status.st_mode) : errno == ENOENT;
}

static void judge_socket(struct systemd *systemd, const char *unit, struct bytes *list)
{
        _cleanup_free_ char *addresses = systemd_get(systemd, unit, "Socket.Listen");
        char words[256] = "";

        /* The unit may have stopped since it was listed, which also removes its file. So if the file is gone, check
         * that the unit is still active, and then check the file again. */
        FOREACH_LINE(path, addresses)
                if (is_socket_gone(path) && unit_has(systemd, unit, "ActiveState", "active") && is_socket_gone(path)) {
                        put_unit(systemd, unit, NULL, text_add(words, sizeof(words), "is active, but %s is gone", path),
                                 list);
                        return;
                }
}

void trouble_look_at_units(struct trouble_units *units, uint32_t patience_ms)
{
        static const struct trouble silence = { .key = "systemd",
                                                .command = "journalctl -n 20 _PID=1 + _SYSTEMD_UNIT=dbus.service",
                                                .text = "systemd does not answer" };
        struct systemd *systemd = &units->systemd;
        _cleanup_free_ struct unit *all = NULL;
        struct bytes list = {};

        /* Tests set this variable. They must not see the real units of the machine. */
        if (getenv("DLOCK_TROUBLE_DIRECTORY"))
                return;
        systemd_retry(systemd);
        systemd->patience_ms = patience_ms;
        systemd->end_us = bus_now_us() + patience_ms * UINT64_C(1000);
        const size_t count = systemd_list_units(systemd, "dlock-*", &all);
        /* systemd counts as alive if it has listed its units, even if it is too slow for the rest of the look. If
         * systemd has never answered, SILENT_MS counts from the first timeout. */
        if (!systemd->error || (units->answered_ms == 0 && systemd->error == -ETIMEDOUT))
                units->answered_ms = clock_monotonic_ms();
        /* In the loop, "job" is a job of systemd, and not of dlock. If it is not 0, systemd is about to start or stop
         * the unit, so the unit's present state says little. */
        _cleanup_free_ struct restarts *seen = alloc_zeroed(count + 1, sizeof(*seen));
        for (size_t i = 0; i < count; i++)
                if (unit_is_off(&all[i]) && all[i].job == 0)
                        judge_off(systemd, &all[i], &list);
                else if (unit_is_kind(all[i].name, ".service"))
                        judge_restarts(units, &all[i], &seen[i], &list);
                else if (unit_is_kind(all[i].name, ".socket") && all[i].phase == UNIT_ACTIVE && all[i].job == 0)
                        judge_socket(systemd, all[i].name, &list);
        /* While the host shuts down, it is normal that units are stopped, so nothing is reported. */
        if (list.size > 0 && unit_has(systemd, NULL, "Manager.SystemState", "stopping"))
                bytes_clear(&list);
        /* If a call to systemd has failed, the list may be incomplete. The result of the previous look then stays,
         * until systemd has been silent for SILENT_MS. */
        if (!systemd->error) {
                free(units->seen);
                units->seen = TAKE_POINTER(seen);
                units->seen_count = count;
                bytes_clear(&units->found);
                bytes_put(&units->found, list.data, list.size);
        } else if (units->answered_ms != 0 && clock_monotonic_ms() - units->answered_ms >= SILENT_MS) {
                bytes_clear(&units->found);
                trouble_put(&units->found, &silence);
        }
        bytes_done(&list);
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
