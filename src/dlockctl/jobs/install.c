#include "install.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "base/os/file.h"
#include "command_file.h"
#include "dlockctl/host/systemctl.h"
#include "unit_file.h"

void install_write_units(const struct job_setup *setup, const char *service_text, const char *timer_text)
{
        command_file_write(setup);
        unit_file_write(job_unit_path(setup->name, "service"), service_text, /* is_private= */ false);
        unit_file_write(job_unit_path(setup->name, "timer"), timer_text, /* is_private= */ false);
}

/* The link is made directly, because "systemctl enable" would read all units again for each job. */
static void enable_timer(const struct job_setup *setup)
{
        const char *link = phrase(UNIT_FILE_TIMER_LINKS "%s", job_unit(setup->name, "timer"));

        (void)file_make_directory(UNIT_FILE_TIMER_LINKS, 0755);
        if (symlink(job_unit_path(setup->name, "timer"), link) < 0 && errno != EEXIST)
                tool_die(EXIT_USAGE, "cannot write %s: %s", link, strerror(errno));
}

static void delete_former_commands(const struct job_setup *const jobs[], size_t count)
{
        _cleanup_(globfree) glob_t files = command_file_list();

        for (size_t i = 0; i < count; i++) {
                PHRASE_SCOPE;

                command_file_delete_others(&files, jobs[i]->name, command_file_path(jobs[i]));
        }
}

/* Each call of systemctl starts as many timers as fit into its arguments. */
static void start_timers(const struct job_setup *const jobs[], size_t count)
{
        const size_t batch_max = SYSTEMCTL_WORDS_MAX - 1;

        for (size_t first = 0; first < count; first += batch_max) {
                const size_t batch = MIN(batch_max, count - first);
                const char *words[SYSTEMCTL_WORDS_MAX + 1] = { "start" };

                for (size_t i = 0; i < batch; i++)
                        words[1 + i] = job_unit(jobs[first + i]->name, "timer");
                tool_require(systemctl_run(words, NULL));
        }
}

void install_start_jobs(const struct job_setup *const jobs[], size_t count)
{
        for (size_t i = 0; i < count; i++)
                enable_timer(jobs[i]);
        systemctl_sync(); /* flushes the files to disk */
        tool_require(SYSTEMCTL("daemon-reload"));
        /* Until the reload, systemd has started the old services, which need their commands. */
        delete_former_commands(jobs, count);
        start_timers(jobs, count);
}
