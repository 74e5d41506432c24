#include "format/service_cause.h"

#include <string.h>

static const char *const names[SERVICE_CAUSES] = {
        [CAUSE_UNKNOWN] = "unknown",
        [CAUSE_DRAIN] = "drain",
        [CAUSE_MOVE] = "move",
        [CAUSE_STOP] = "stop",
        [CAUSE_SHUTDOWN] = "shutdown",
        [CAUSE_REBOOT] = "reboot",
        [CAUSE_HOLD_STOPPED] = "hold-stopped",
        [CAUSE_HOLD_KILLED] = "hold-killed",
        [CAUSE_UNHEALTHY] = "unhealthy",
        [CAUSE_CUT_OFF] = "cut-off",
        [CAUSE_SYSTEMD] = "systemd",
        [CAUSE_ENDED] = "ended",
        [CAUSE_CRASH] = "crash",
        [CAUSE_FAILING] = "failing",
        [CAUSE_EXPIRED] = "expired",
        [CAUSE_BROKEN] = "broken",
};

const char *service_cause_name(enum service_cause cause)
{
        return names[cause];
}

enum service_cause service_cause_parse(const char *word)
{
        const size_t size = strcspn(word, ";");

        for (enum service_cause cause = 0; cause < SERVICE_CAUSES; cause++)
                if (strlen(names[cause]) == size && strncmp(word, names[cause], size) == 0)
                        return cause;
        return CAUSE_UNKNOWN;
}
