#include "only_host.h"

#include <string.h>

#include "base/text.h"
#include "report/words.h"
#include "units.h"

static bool is_other_host(const char *host)
{
        return host && strcmp(host, host_own_name()) != 0;
}

static bool has_table(const char *table)
{
        PHRASE_SCOPE;
        _cleanup_free_ const char **services = units_list_services();
        const char *prefix = phrase(JOB_UNIT_PREFIX "%s" JOB_TABLE_MARK, table);

        if (!services)
                tool_exit(EXIT_USAGE);
        for (size_t i = 0; services[i]; i++)
                if (text_after(basename(services[i]), prefix))
                        return true;

        return false;
}

static bool skips_table(const struct crontab *file)
{
        return is_other_host(file->table_host) && !has_table(file->table);
}

bool only_host_skips(const struct crontab *file, const struct job_setup *job)
{
        if (file->table)
                return skips_table(file);
        return job->name && is_other_host(job->only_host) && !job_has_units(job->name);
}

void only_host_warn(const struct crontab *file, const struct job_setup *job)
{
        const char *name = file->table ?: job->name;

        if (job->name)
                tool_warn_once(
                        phrase("the %s %s is skipped, because only %s has it. "
                               "If this host may run it too, repeat the export with --share %s",
                               file->table ? "table" : "job", name, job->only_host, words_quote(name)));
}

bool only_host_waives_requirement(const struct crontab *file)
{
        return file->table ? skips_table(file) : is_other_host(file->next_host);
}
