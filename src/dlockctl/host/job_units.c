#include "job_units.h"

#include <string.h>

#include "base/os/file.h"
#include "base/phrase.h"
#include "report/services.h"

#define UNIT_LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789:-_."

const char *job_unit(const char *name, const char *kind)
{
        char *escaped = "";

        for (; *name; name++)
                phrase_add(&escaped, strchr(UNIT_LETTERS, *name) ? "%c" : "\\x%02x", (unsigned char)*name);
        return strlen(escaped) <= JOB_ESCAPED_BYTES_MAX ? phrase(JOB_UNIT_PREFIX "%s.%s", escaped, kind) : NULL;
}

const char *job_unit_path(const char *name, const char *kind)
{
        return phrase(SERVICES_UNITS "/%s", job_unit(name, kind));
}

bool job_has_units(const char *name)
{
        PHRASE_SCOPE;

        return job_unit(name, "service") && file_may_exist(job_unit_path(name, "service"));
}
