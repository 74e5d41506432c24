/* A schedule as somebody may type it. The first four bytes pick a time, and the fifth a zone. A refusal has one line.
 * An accepted schedule has a due time on each side of that time, and none between these two. */
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/cleanup.h"
#include "format/calendar.h"

/* Late enough for any schedule to have had a due time since 1970. */
#define YEAR_2020_S 1577836800

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void must(bool condition)
{
        if (!condition)
                abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
        static const char *const zones[] = { "UTC0", "CET-1CEST,M3.5.0,M10.5.0/3", "CST5CDT,M3.2.0/0,M11.1.0/1",
                                             "<+1245>-12:45<+1345>,M9.5.0/2:45,M4.1.0/3:45" };
        char problem[CALENDAR_PROBLEM_BYTES] = "";
        _cleanup_free_ char *text = NULL;
        struct calendar calendar, again;
        int64_t now, latest, next;
        uint32_t seconds;

        if (size < 5)
                return 0;
        text = alloc_text((const char *)data + 5, size - 5);
        if (!calendar_parse(text, &calendar, problem)) {
                must(*problem && !strchr(problem, '\n'));
                return 0;
        }
        must(calendar_parse(calendar.text, &again, problem));
        must(memcmp(calendar.values, again.values, sizeof(again.values)) == 0);
        memcpy(&seconds, data, sizeof(seconds));
        now = YEAR_2020_S + (int64_t)seconds;
        calendar.zone = zones[data[4] % ARRAY_SIZE(zones)];
        latest = calendar_latest(&calendar, now);
        next = calendar_next(&calendar, now);
        /* A schedule may match only in the hour that this zone leaves out. */
        if (latest == 0 || next == 0)
                return 0;
        must(latest <= now && now < next);
        must(calendar_next(&calendar, latest) == next && calendar_latest(&calendar, next - 1) == latest);
        return 0;
}
