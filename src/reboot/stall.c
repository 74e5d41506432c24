#include "stall.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <time.h>

#include "base/phrase.h"
#include "health.h"
#include "need.h"
#include "trouble/report.h"

/* A reboot is overdue so long after it was asked for. */
#define OVERDUE_S 86400
#define STATUS_COMMAND "systemctl status dlock-reboot"

static void report(uint64_t after_ms, const char *text, const char *command)
{
        trouble_report((struct trouble_report){ STALL_TROUBLE, command, "reboots-stopped", after_ms }, "%s", text);
}

/* Each upgrade may write NEED_FILE_OF_PACKAGES again. So this looks at the files that ask for a reboot, and
 * remembers the earliest time that they have had. */
static void update_needed_since(struct stall *stall, int64_t now)
{
        static const char *const files[] = { NEED_FILE_OF_PACKAGES, NEED_FILE_OF_PERSON };
        struct statx status;

        if (!need_exists() || stall->needed_since == 0)
                stall->needed_since = now;
        for (size_t i = 0; i < ARRAY_SIZE(files); i++)
                if (statx(AT_FDCWD, files[i], 0, STATX_MTIME, &status) == 0)
                        stall->needed_since = MIN(stall->needed_since, (int64_t)status.stx_mtime.tv_sec);
}

void stall_report_if_overdue(struct stall *stall, const char *reason, uint64_t after_ms)
{
        const int64_t now = time(NULL);

        update_needed_since(stall, now);
        const bool is_overdue = now - stall->needed_since >= OVERDUE_S;
        stall->is_reported = is_overdue;
        if (is_overdue)
                report(after_ms, phrase("a reboot has been needed for more than a day: %s", reason), STATUS_COMMAND);
        else
                trouble_end(STALL_TROUBLE);
}

void stall_report_package(struct stall *stall, const char *reason, uint64_t after_ms)
{
        stall->is_reported = true;
        report(after_ms, phrase("the reboot %s", reason), REBOOT_DPKG_REPAIR);
}

void stall_report_stop(const char *text)
{
        report(/* after_ms= */ 0, text, STATUS_COMMAND);
}

void stall_withdraw(struct stall *stall)
{
        update_needed_since(stall, time(NULL));
        stall->is_reported = false;
        trouble_end(STALL_TROUBLE);
}
