#include "cron.h"

#include <errno.h>
#include <glob.h>
#include <string.h>

#include "base/alloc.h"
#include "base/text.h"

#define USERS_CRONTABS "/var/spool/cron/crontabs/"

const char *cron_load(const char *path)
{
        _cleanup_fclose_ FILE *file = strcmp(path, "-") == 0 ? fdopen(dup(STDIN_FILENO), "r") : fopen(path, "re");
        _cleanup_free_ char *text = alloc_zeroed(CRONTAB_BYTES_MAX + 2, 1);
        size_t size = file ? fread(text, 1, CRONTAB_BYTES_MAX + 1, file) : 0;

        if (!file || ferror(file))
                tool_die(EXIT_USAGE, "cannot read %s: %s", path, strerror(errno));
        if (size > CRONTAB_BYTES_MAX)
                tool_die(EXIT_USAGE, "%s is too large: expected up to 1 MiB", path);
        if (strlen(text) != size)
                tool_die(EXIT_USAGE, "%s has a null byte: expected a text in UTF-8, not in UTF-16", path);
        return phrase("%s", text);
}

void cron_visit(void (*each)(const struct job_setup *job, const char *place, void *data), void *data)
{
        _cleanup_(globfree) glob_t found = { 0 };

        (void)glob("{/etc/crontab,/etc/cron.d/*," USERS_CRONTABS "*}", GLOB_BRACE, NULL, &found);
        for (size_t i = 0; i < found.gl_pathc; i++) {
                const char *path = found.gl_pathv[i], *name = basename(path);
                struct crontab crontab = { .user = text_after(path, USERS_CRONTABS) };
                bool cron_reads_it = crontab.user || !name[strspn(name, CRON_NAME_LETTERS)];
                _cleanup_fclose_ FILE *file = cron_reads_it ? fopen(path, "re") : NULL;
                _cleanup_free_ char *line = NULL;
                size_t capacity = 0;

                while (file && getline(&line, &capacity, file) > 0) {
                        PHRASE_SCOPE;
                        struct job_setup job;

                        /* The reader expects a name before each job. */
                        crontab.rest = phrase("cron: %s", line);
                        (void)crontab_read_line(&crontab, crontab_next_line(&crontab), &job);
                        if (job.line && line[strspn(line, " \t")] != '#')
                                each(&job, phrase("%s, line %u", path, crontab.number), data);
                }
        }
}
