#include "gateway/limit.h"

#include <stdint.h>
#include <sys/resource.h>

#include "base/os/clock.h"

#define QUIET_MS 60000
/* A kind is a string literal, and is compared by its address. The programs have fewer kinds than this. */
#define KINDS_MAX 128

size_t gateway_raise_descriptors(void)
{
        struct rlimit limit = { 0 };

        (void)getrlimit(RLIMIT_NOFILE, &limit);
        if (limit.rlim_cur < limit.rlim_max &&
            setrlimit(RLIMIT_NOFILE, &(struct rlimit){ limit.rlim_max, limit.rlim_max }) == 0)
                limit.rlim_cur = limit.rlim_max;
        return limit.rlim_cur < INT32_MAX ? (size_t)limit.rlim_cur : INT32_MAX;
}

bool gateway_may_log(const char *kind)
{
        static struct {
                const char *kind;
                uint64_t quiet_until_ms;
        } logged[KINDS_MAX];
        size_t i = 0;

        while (i < KINDS_MAX - 1 && logged[i].kind && logged[i].kind != kind)
                i++;
        if (clock_monotonic_ms() < logged[i].quiet_until_ms)
                return false;
        logged[i].kind = kind;
        logged[i].quiet_until_ms = clock_monotonic_ms() + QUIET_MS;
        return true;
}
