#include "shutdown/early_stop.h"

#include <fnmatch.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/phrase.h"
#include "base/text.h"
#include "shutdown/job_list.h"

/* --- what a script waits for --- */

/* systemd quotes a word with special characters, and doubles its backslashes. That suits fnmatch(3). */
#define SEPARATORS " \"'"

/* Returns the mount unit of a path, as a pattern: "/srv/my-data" has the unit srv-my\x2ddata.mount. */
static const char *make_mount_pattern(const char *path)
{
        char *rest = phrase("%s", path), *pattern = "";

        while (rest) {
                char *part = strsep(&rest, "/");

                if (part[0] == '\0')
                        continue;
                phrase_join(&pattern, "-", strsep(&part, "-"));
                while (part)
                        phrase_add(&pattern, "\\\\x2d%s", strsep(&part, "-"));
        }
        return phrase("%s.mount", pattern);
}

static bool names_unit(const char *word, const char *unit)
{
        if (word[0] == '/')
                return fnmatch(make_mount_pattern(word), unit, 0) == 0;
        return fnmatch(word, unit, 0) == 0 || fnmatch(phrase("%s.service", word), unit, 0) == 0;
}

void early_stop_add_awaited(struct systemd_jobs *awaited, const char *command_line, const struct systemd_jobs *queued)
{
        PHRASE_SCOPE;
        char *rest = phrase("%s", command_line);
        bool follows_verb = false;

        while (rest) {
                const char *word = strsep(&rest, SEPARATORS);

                for (size_t i = 0; follows_verb && i < queued->count; i++)
                        if (queued->all[i].is_stop && names_unit(word, queued->all[i].unit))
                                job_list_add(awaited, &queued->all[i]);
                if (strcmp(word, "stop") == 0)
                        follows_verb = true;
                if (TEXT_IS_ONE_OF(word, "disable", "mask") && strstr(command_line, " --now"))
                        follows_verb = true;
        }
}

/* --- stopping it --- */

/* These targets order all units of a kind before all ordinary services. They do not say that one needs another. */
static bool is_general_order(const struct systemd_job *job)
{
        return TEXT_IS_ONE_OF(job->unit, "basic.target", "sysinit.target", "sockets.target", "paths.target",
                              "timers.target", "local-fs.target", "swap.target", "cryptsetup.target",
                              "network-pre.target");
}

/* Adds the jobs for which this one has a real reason to wait. Returns false if there is none. */
static bool add_jobs_ahead(struct systemd *systemd, uint32_t job, struct systemd_jobs *list)
{
        _cleanup_(systemd_jobs_done) struct systemd_jobs ahead = systemd_list_jobs_ahead(systemd, job);
        bool has_any = false;

        for (size_t i = 0; i < ahead.count; i++) {
                if (is_general_order(&ahead.all[i]))
                        continue;
                job_list_add(list, &ahead.all[i]);
                has_any = true;
        }
        return has_any;
}

bool early_stop_begin(struct systemd *systemd, const struct systemd_job *job)
{
        _cleanup_(systemd_jobs_done) struct systemd_jobs needed = {}, first = {};

        /* The list grows while this loop walks through it. For srv.mount, it gets srv-data.mount. For the network, or
         * for the disk of a node, it gets that node and then its waiter (ADD-ONS.md L92). */
        job_list_add(&needed, job);
        for (size_t i = 0; i < needed.count; i++) {
                if (job_stops_waiter(&needed.all[i]))
                        return false;
                if (!add_jobs_ahead(systemd, needed.all[i].id, &needed))
                        job_list_add(&first, &needed.all[i]);
        }

        for (size_t i = 0; i < first.count; i++)
                systemd_stop_now(systemd, first.all[i].unit);
        return first.count > 0;
}
