#include "format/hold_unit.h"

#include <stdio.h>
#include <string.h>

#include "base/text.h"

#define SUFFIX ".service"

const char *hold_unit_format(const char *service, char unit[HOLD_UNIT_BYTES])
{
        (void)snprintf(unit, HOLD_UNIT_BYTES, HOLD_UNIT_PREFIX "%s" SUFFIX, service);
        return unit;
}

bool hold_unit_parse_instance(const char *unit, const char *template, char *ret_service)
{
        const char *name = text_after(unit, template), *suffix = name ? strrchr(name, '.') : NULL;

        if (!suffix || suffix == name || strcmp(suffix, SUFFIX) != 0)
                return false;
        if (ret_service)
                (void)snprintf(ret_service, HOLD_UNIT_BYTES, "%.*s", (int)(suffix - name), name);
        return true;
}

bool hold_unit_parse(const char *unit, char *ret_service)
{
        return hold_unit_parse_instance(unit, HOLD_UNIT_PREFIX, ret_service);
}

bool hold_unit_is_claimed(const char *unit)
{
        return text_after(unit, HOLD_UNIT_PREFIX);
}

void hold_unit_doubt(char unit[HOLD_UNIT_BYTES])
{
        size_t size = strnlen(unit, LIMIT_UNIT_BYTES - 1);

        while ((unit[size] & 0xc0) == 0x80)
                size--; /* do not cut a UTF-8 character in two */
        (void)strcpy(unit + size, "?");
}
