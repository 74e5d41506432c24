/* unknown.c - explains a name that is no service: it may be a part of one, or misspelt. */
#include <string.h>

#include "dlockctl/suggest.h"
#include "service.h"

static void refuse_part(const struct setup *setup)
{
        _cleanup_(systemd_done) struct systemd systemd = { .patience_ms = SERVICE_SYSTEMD_MS };
        char service[UNIT_NAME_BYTES];

        if (systemd_runs() && group_find_owner(&systemd, setup->units[PART_SERVICE], service))
                tool_die(EXIT_NO, "%s is in the group of %s, which runs only as a whole: name that service",
                         setup->name, service);
}

const struct service *view_open_known(struct tool *tool, const struct setup *setup, struct view *ret_view)
{
        const struct service *service = view_open_one(tool, setup, ret_view);
        _cleanup_view_ struct view all = { 0 };
        struct suggest_guess guess = { .typed = setup->name };

        if (service->holders.count > 0 || service->next.count > 0)
                return service;
        all.services = services_new(SERVICES_UNITS, UINT_MAX);
        tool_require(view_finish(tool, &all));
        for (size_t i = 0; i < all.services->count; i++) {
                if (strcmp(all.services->all[i].name, setup->name) == 0)
                        return service;
                suggest_compare(&guess, all.services->all[i].name);
        }
        refuse_part(setup);
        if (guess.word)
                tool_die(EXIT_NO, "%s: no such service is known; did you mean %s?", setup->name, guess.word);
        tool_die(EXIT_NO, "%s: no such service is known; dlockctl services lists all", setup->name);
}
