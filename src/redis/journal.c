#include "redis/journal.h"

#include "base/diag.h"
#include "base/os/clock.h"

#define QUIET_MS 60000
/* More than the source has. */
#define KINDS_MAX 128

void journal_refusal(const struct reply *reply)
{
        static struct {
                const char *kind;
                uint64_t quiet_until_ms;
        } told[KINDS_MAX];
        size_t i = 0;

        if (!reply->kind || !reply_has_failed(reply))
                return;
        while (i < KINDS_MAX - 1 && told[i].kind && told[i].kind != reply->kind)
                i++;
        if (clock_monotonic_ms() < told[i].quiet_until_ms)
                return;
        told[i].kind = reply->kind;
        told[i].quiet_until_ms = clock_monotonic_ms() + QUIET_MS;
        diag_warning("refused a command: %.*s", (int)reply->bytes.size - 3, (const char *)reply->bytes.data + 1);
}
