/* unit.c - short forms of the questions in systemd.h. */
#include <string.h>

#include "base/parse.h"
#include "systemd.h"

bool unit_has(struct systemd *systemd, const char *unit, const char *property, const char *value)
{
        _cleanup_free_ char *text = systemd_get(systemd, unit, property);

        FOREACH_LINE(line, text)
                if (strcmp(line, value) == 0)
                        return true;
        return false;
}

uint64_t unit_get_number(struct systemd *systemd, const char *unit, const char *property)
{
        _cleanup_free_ char *text = systemd_get(systemd, unit, property);
        uint64_t number;

        return parse_u64(text, &number) ? number : 0;
}

bool unit_is_kind(const char *unit, const char *suffix)
{
        const char *dot = strrchr(unit, '.');

        return dot && strcmp(dot, suffix) == 0;
}

bool unit_is_off(const struct unit *unit)
{
        return unit->phase == UNIT_INACTIVE || unit->phase == UNIT_FAILED;
}
