#include "systemctl.h"

#include <assert.h>
#include <fcntl.h>
#include <string.h>

#include "program.h"
#include "report/services.h"

bool systemd_runs(void)
{
        return access("/run/systemd/system", F_OK) == 0;
}

int systemctl_try(const char *const words[], const char **ret_output)
{
        const char *argv[SYSTEMCTL_WORDS_MAX + 3] = { host_systemctl(), "--quiet" };

        for (size_t i = 0; words[i]; i++) {
                assert(i < SYSTEMCTL_WORDS_MAX);
                argv[i + 2] = words[i];
        }
        return program_run(argv, NULL, ret_output);
}

int systemctl_run(const char *const words[], const char **ret_output)
{
        int r = systemctl_try(words, ret_output);
        char *line = "";

        if (r == 0)
                return EXIT_YES;
        for (; *words; words++)
                phrase_add(&line, " %s", *words);
        return tool_fail(EXIT_USAGE, "systemctl%s failed%s; correct that, and run this command again", line,
                         r < 0 ? phrase(": %s", strerror(-r)) : "");
}

const char *systemctl_get(const char *unit, const char *property)
{
        const char *value;

        if (systemctl_run((const char *[]){ "show", "--value", "-p", property, unit, NULL }, &value) != EXIT_YES)
                return "";
        return phrase("%.*s", (int)strcspn(value, "\n"), value);
}

bool systemctl_is(const char *unit, const char *active_state)
{
        PHRASE_SCOPE;

        return strcmp(systemctl_get(unit, "ActiveState"), active_state) == 0;
}

bool systemctl_is_on(const char *unit)
{
        return systemctl_is(unit, "active") && strcmp(systemctl_get(unit, "UnitFileState"), "disabled") != 0;
}

void systemctl_sync(void)
{
        _cleanup_close_ int fd = open(SERVICES_UNITS, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

        if (fd >= 0)
                (void)syncfs(fd);
}
