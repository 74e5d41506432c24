/* upgrade.c - dlockctl job upgrade: the package calls it to convert the jobs that older versions have installed.
 *
 * Up to 1.10.0, the command stood in the service, where every user could read it. This moves it into its private file
 * (command_file.h). All releases have written that one line alike, and no other line changes. So edits stay, and so
 * does the hash of the command. It needs no cluster, and a repeat completes an interrupted conversion.
 *
 * It also names each line of variables with which a job does not run.
 *
 * The caller reloads systemd before, and again afterwards. */
#include <string.h>

#include "base/os/file.h"
#include "command_file.h"
#include "dlockctl/host/systemctl.h"
#include "exec_words.h"
#include "unit_file.h"
#include "unit_text.h"
#include "units.h"
#include "variables.h"
#include "variables_copy.h"
#include "variables_owner.h"

#define OLD_START "\nExecStart=-:"

/* The parts of a service around its line ExecStart=-:CALL -- COMMAND. */
struct old_service {
        const char *before, *call, *after;
};

/* Returns false if the service does not have exactly one such line. */
static bool split_service(const char *text, const struct job_setup *setup, struct old_service *ret_service)
{
        const char *line = strstr(text, OLD_START);

        if (!line || strstr(text, "\nExecStart=") != line || strstr(line + 1, "\nExecStart="))
                return false;

        const char *call = line + strlen(OLD_START);
        const char *end = strchrnul(call, '\n');
        const char *ending = phrase(" -- %s", setup->exec_words);
        const char *whole = phrase("%.*s", (int)(end - call), call);
        const size_t call_length = strlen(whole) - strlen(ending);

        if (strlen(whole) < strlen(ending) || strcmp(whole + call_length, ending) != 0)
                return false;

        *ret_service = (struct old_service){
                .before = phrase("%.*s\n", (int)(line - text), text),
                .call = phrase("%.*s", (int)call_length, whole),
                .after = *end == '\n' ? end + 1 : end,
        };
        return true;
}

/* etc/job.conf names these files, so they are missing only after an empty EnvironmentFile=. */
static bool loses_environment_files(const char *service)
{
        const char *const words[] = { "show", "--property=EnvironmentFiles", service, NULL };
        const char *files;

        return systemd_runs() && systemctl_run(words, &files) == EXIT_YES && !strstr(files, JOB_UNIT_COPIES);
}

/* Returns NULL, or why the command must stay in the service. */
static const char *move_command(const char *path, const struct job_setup *installed)
{
        _cleanup_free_ char *text = NULL;
        struct job_setup setup = *installed;
        struct old_service old;
        const int r = file_read_text(path, &text);

        if (r < 0)
                return strerror(-r);
        if (!split_service(text, installed, &old) || !exec_words_are_plain(installed->exec_words))
                return "its ExecStart= was edited";
        if (loses_environment_files(basename(path)))
                return "a drop-in empties EnvironmentFile=";
        if (crontab_get(&installed->variables, JOB_UNIT_COMMAND))
                return "it has a variable named " JOB_UNIT_COMMAND;

        /* Releases have escaped different bytes, and the name of the file depends on that. */
        setup.exec_words = exec_words_requote(installed->exec_words);
        command_file_write(&setup);
        unit_file_write(path, phrase("%s%s%s", old.before, unit_text_format_start(&setup, old.call), old.after),
                        /* is_private= */ false);
        return NULL;
}

/* Returns false if the job needs a person. */
static bool upgrade_job(const char *path)
{
        PHRASE_SCOPE;
        struct job_setup setup;

        if (units_try_read(path, &setup) != UNITS_READ) {
                tool_warn("warning: %s stays as it is, because dlock cannot read it as a job", path);
                return false;
        }

        const char *obstacle = setup.has_command_file ? NULL : move_command(path, &setup);
        const char *faults = variables_copy_predict_faults(setup.name);
        const char *sharing = variables_owner_judge_name(setup.name);

        if (obstacle)
                tool_warn(
                        "warning: every user can still read the command of %s, because %s. Undo that, and repeat "
                        "its job add or job apply",
                        setup.name, obstacle);
        for (const char *line = faults; *line != '\0'; line = strchr(line, '\n') + 1)
                tool_warn("warning: %s does not run on this host until you correct this: %.*s", setup.name,
                          (int)strcspn(line, "\n"), line);
        if (sharing)
                tool_warn("warning: %s", sharing);
        return !obstacle && faults[0] == '\0' && !sharing;
}

void job_upgrade(_unused_ struct tool *tool, _unused_ char **operands)
{
        _cleanup_free_ const char **services = units_list_services();
        bool is_complete = true;

        if (!services)
                tool_exit(EXIT_USAGE);
        variables_warn(VARIABLES_OF_HOST);
        for (size_t i = 0; services[i]; i++)
                if (!upgrade_job(services[i]))
                        is_complete = false;
        if (!is_complete)
                tool_exit(EXIT_NO);
}
