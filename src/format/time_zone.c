#include "format/time_zone.h"

#include <limits.h>
#include <string.h>
#include <time.h>

#include "base/alloc.h"
#include "base/text.h"

static void set_zone(const char *zone)
{
        if (zone)
                (void)setenv("TZ", zone, 1);
        else
                (void)unsetenv("TZ");
        tzset();
}

char *time_zone_enter(const char *zone)
{
        const char *former_zone = getenv("TZ");
        char *copy = former_zone ? alloc_text(former_zone, strlen(former_zone)) : NULL;

        set_zone(zone);
        return copy;
}

void time_zone_leave(char **former_zone)
{
        set_zone(*former_zone);
        free(*former_zone);
}

int64_t time_zone_offset_s(int64_t time_s)
{
        struct tm local = { .tm_gmtoff = 0 };

        (void)localtime_r(&(time_t){ time_s }, &local);
        return local.tm_gmtoff / 60 * 60;
}

bool time_zone_is_installed(const char *zone)
{
        char path[PATH_MAX] = "", magic[4];

        text_add(path, sizeof(path), "%s/%s", getenv("TZDIR") ?: "/usr/share/zoneinfo", zone);
        _cleanup_fclose_ FILE *file = fopen(path, "re");
        if (!file || fread(magic, sizeof(magic), 1, file) != 1)
                return false;
        return memcmp(magic, "TZif", sizeof(magic)) == 0;
}
