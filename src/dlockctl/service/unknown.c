/* unknown.c - explains a name that is no service: it may be a part of one, or misspelt. */
#include <string.h>

#include "dlockctl/suggest.h"
#include "service.h"

static int refuse_part(const struct setup *setup)
{
        _cleanup_(systemd_done) struct systemd systemd = { .patience_ms = SERVICE_SYSTEMD_MS };
        char service[UNIT_NAME_BYTES];

        if (!systemd_runs() || !group_find_owner(&systemd, setup->units[PART_SERVICE], service))
                return EXIT_YES;
        return tool_fail(EXIT_NO, "%s is in the group of %s, which runs only as a whole: name that service",
                         setup->name, service);
}

int service_check_known(const struct tool *tool, const struct setup *setup, const struct service *service)
{
        _cleanup_view_ struct view view = { 0 };
        struct suggest_guess guess = { .typed = setup->name };
        int code;

        if (service->holders.count > 0 || service->next.count > 0)
                return EXIT_YES;
        view.services = services_new(SERVICES_UNITS, UINT_MAX);
        code = view_finish(tool, &view);
        for (size_t i = 0; code == EXIT_YES && i < view.services->count; i++) {
                if (strcmp(view.services->all[i].name, setup->name) == 0)
                        return EXIT_YES;
                suggest_compare(&guess, view.services->all[i].name);
        }
        if (code == EXIT_YES)
                code = refuse_part(setup);
        if (code)
                return code;
        if (guess.word)
                return tool_fail(EXIT_NO, "%s: no such service is known; did you mean %s?", setup->name, guess.word);
        return tool_fail(EXIT_NO, "%s: no such service is known; dlockctl services lists all", setup->name);
}
