/* remove.c - undoes "service add" on this host.
 *
 * The last host goes on running the service. Any other host stops it before the lock is free, or it would run twice.
 * The drop-in of the hold goes last, so that the command can be repeated after an interruption. */
#include <string.h>
#include <unistd.h>

#include "marks.h"
#include "service.h"

/* It was bound by hand before "add", and stays so. */
static bool is_set_up_by_hand(const struct setup *setup)
{
        char path[PATH_MAX];

        (void)snprintf(path, sizeof(path), SERVICES_UNITS "/%s.wants/%s", setup->units[PART_HOLD],
                       setup->units[PART_SERVICE]);
        return links_have(setup, setup->units[PART_HOLD]) || access(path, F_OK) == 0;
}

/* False also if the cluster does not answer. A drained host is in no queue, but may start the service later. */
static bool is_last_host(struct tool *tool, const struct setup *setup)
{
        _cleanup_view_ struct view view = { 0 };

        if (!systemctl_is(setup->units[PART_HOLD], "active") || view_open(tool, &view) != EXIT_YES)
                return false;
        services_add(view.services, setup->name, setup->lock);
        return view_read(tool, &view) == EXIT_YES && view.services->all->next.count == 0 &&
               !view_find_other(&view, &view.services->all->holders) &&
               !view_find_other(&view, &view.services->drained);
}

static int unbind(const struct setup *setup)
{
        int code = SYSTEMCTL("stop", setup->units[PART_CHECK], setup->units[PART_ADDRESS]);

        (void)unlink(mark_ill_path(setup->name, (char[PATH_MAX]){ 0 }));
        if (code == EXIT_YES)
                code = links_restore(setup);
        for (enum part part = 0; code == EXIT_YES && part < PARTS; part++)
                if (part != PART_HOLD)
                        code = setup_write(setup, part, "");
        return code ? code : SYSTEMCTL("daemon-reload");
}

static int end_hold(const struct setup *setup)
{
        char boot[SERVICE_UNIT_BYTES];
        int code = SYSTEMCTL("disable", "--no-reload", setup->units[PART_HOLD]);

        (void)snprintf(boot, sizeof(boot), "dlock-hold-boot@%.200s.service", setup->name);
        return code ? code : SYSTEMCTL("stop", boot, setup->units[PART_HOLD]);
}

int service_remove(struct tool *tool, struct setup *setup)
{
        bool by_hand = is_set_up_by_hand(setup), runs;
        const char *rest;
        char text[SERVICE_TEXT_BYTES];
        unsigned parts = 0;
        int code;

        for (enum part part = 0; part < PARTS; part++)
                parts |= setup_read(setup, part, text) ? 1U << part : 0;
        if (parts == 0)
                return tool_fail(EXIT_NO, "%s was not added on this host: there is no %s", setup->name,
                                 setup_path(setup, PART_SERVICE, text));
        code = by_hand || is_last_host(tool, setup) ? EXIT_YES : end_hold(setup);
        if (code == EXIT_YES)
                code = unbind(setup);
        if (code == EXIT_YES && !by_hand)
                code = end_hold(setup);
        if (code == EXIT_YES)
                code = setup_write(setup, PART_HOLD, "");
        if (code == EXIT_YES)
                code = SYSTEMCTL("daemon-reload");
        setup_sync();
        if (code)
                return code;
        runs = systemctl_is(setup->units[PART_SERVICE], "active");
        if (by_hand)
                rest = "still follows the lock, as it was set up by hand";
        else if (runs)
                rest = "goes on running here, without the lock";
        else if (strstr(setup->links, ".wants/"))
                rest = "is stopped here. It starts at the next boot, without the lock";
        else
                rest = "is stopped here";
        service_tell(tool, setup, parts, NULL, "Deleted these files. %s %s.", setup->name, rest);
        return EXIT_YES;
}
