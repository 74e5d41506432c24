/* add.c - binds a unit to its lock.
 *
 * The hold starts first, while the unit is not bound yet. So a service that runs goes on if this host gets the lock.
 * Each step can be repeated. */
#include <assert.h>
#include <poll.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/floating.h"
#include "base/name.h"
#include "base/text.h"
#include "marks.h"
#include "service.h"

#define HEAD "# Written by \"dlockctl service add\". \"dlockctl service remove\" deletes this file.\n"
#define TIMES "[Service]\nEnvironment=\"SERVICE=" SERVICE_TIMES "\"\n"
#define WANTED "%i.service dlock-check@%i.service"
#define CHECK_BYTES_MAX 4096
/* For the hold to get the lock or a place in the queue. */
#define PATIENCE_MS 30000

static_assert(TOOL_ADDRESSES_MAX <= FLOATING_MAX, "dlock-address takes all of them");

struct add {
        struct tool *tool;
        struct setup *setup;
        char texts[PARTS][SERVICE_TEXT_BYTES];       /* of the drop-ins; "": none */
        struct view view;
        bool is_drained, ran;
};

/* --- what is refused --- */

static int check_arguments(const struct tool *tool)
{
        const char *check = tool->service_check;

        if (check && strlen(check) > CHECK_BYTES_MAX)
                return tool_fail(EXIT_USAGE, "invalid --check: expected up to %d bytes", CHECK_BYTES_MAX);
        for (size_t size; check && *check; check += size + (check[size] != 0)) {
                size = strcspn(check, "\n\t");
                if (!name_is_clean_utf8(check, size))
                        return tool_fail(EXIT_USAGE, "invalid --check: expected UTF-8 without control characters");
        }
        for (size_t i = 0; i < tool->address_count; i++) {
                struct floating floating;
                const char *problem = floating_parse(tool->addresses[i], &floating);

                if (!problem && !tool->print)
                        problem = floating_find(&floating);
                if (problem)
                        return tool_fail(EXIT_USAGE, "invalid --address %s: %s", tool->addresses[i], problem);
        }
        return EXIT_YES;
}

static int check_unit(const struct setup *setup)
{
        const char *unit = setup->units[PART_SERVICE], *value = systemctl_get(unit, "LoadState");

        if (strcmp(value, "not-found") == 0)
                return tool_fail(EXIT_USAGE, "this host has no unit %s: expected an installed service", unit);
        if (strcmp(value, "loaded") != 0)
                return tool_fail(EXIT_USAGE, "systemd cannot start %s: its state is %s", unit, value);
        if (strncmp(setup->lock, "dlock/", strlen("dlock/")) == 0)
                return tool_fail(EXIT_USAGE, "%s would follow the lock %s, but such names belong to dlock itself", unit,
                                 setup->lock);
        if (strncmp(systemctl_get(unit, "SourcePath"), "/etc/init.d/", strlen("/etc/init.d/")) == 0)
                return tool_fail(EXIT_USAGE, "%s is only an init script: expected a service with a unit file", unit);
        value = systemctl_get(unit, "TriggeredBy");
        if (*value)
                return tool_fail(EXIT_USAGE, "%s is started by %s, not by a lock: expected a service without a socket, "
                                 "timer or path unit; dlock-jobs(7) is for timers", unit, value);
        if (strcmp(systemctl_get(setup->units[PART_HOLD], "LoadState"), "loaded") != 0)
                return tool_fail(EXIT_USAGE, "systemd cannot load %s: expected the units of dlockctl",
                                 setup->units[PART_HOLD]);
        return EXIT_YES;
}

static bool runs(const struct setup *setup)
{
        const char *state = systemctl_get(setup->units[PART_SERVICE], "ActiveState");

        return strcmp(state, "inactive") != 0 && strcmp(state, "failed") != 0;
}

/* If this host cannot get the lock, the service must stop here. That is wrong if no other host runs it. */
static int check_lock(struct add *add)
{
        const struct setup *setup = add->setup;
        const struct dlock_request show = { .operation = DLOCK_OP_SHOW, .lock = setup->lock, .consistent = true };
        struct dlock_answer answer;
        int code = view_open(add->tool, &add->view);

        if (code)
                return code;
        add->ran = runs(setup);
        services_add(add->view.services, setup->name, setup->lock);
        code = tool_request(add->tool, &show, &answer);
        if (code > EXIT_NO)
                return code;
        if ((answer.count > 0 && strncmp(answer.rows->unit, "dlock-hold@", strlen("dlock-hold@")) == 0 &&
             !strchr(answer.rows->unit, '?')) || !add->ran)
                return EXIT_YES;
        if (answer.count > 0)
                return tool_fail(EXIT_NO, "%s would stop, because another client holds the lock %s: "
                                 "\"dlockctl show %s\" names it", setup->name, setup->lock, setup->lock);
        if (add->is_drained)
                return tool_fail(EXIT_NO, "%s would stop, because this host is drained: run \"dlockctl undrain\", or "
                                 "add the service on another host first", setup->name);
        return EXIT_YES;
}

/* --- the drop-ins --- */

/* For a value in the quotes of Environment=. */
static void add_escaped(char text[SERVICE_TEXT_BYTES], const char *value)
{
        for (; *value; value++) {
                const char *escape = *value == '%' ? "%" : strchr("\\\"", *value) ? "\\" : "";

                if (*value == '\n' || *value == '\t')
                        text_add(text, SERVICE_TEXT_BYTES, "\\%c", *value == '\n' ? 'n' : 't');
                else
                        text_add(text, SERVICE_TEXT_BYTES, "%s%c", escape, *value);
        }
}

static void compose(struct add *add)
{
        const struct tool *tool = add->tool;
        const struct setup *setup = add->setup;
        const char *hold = setup->units[PART_HOLD];
        const char *wanted = tool->address_count > 0 ? WANTED " dlock-address@%i.service" : WANTED;
        char *text = add->texts[PART_SERVICE];

        text_add(text, SERVICE_TEXT_BYTES, HEAD "%s%s[Unit]\nBindsTo=%s\nAfter=%s\n",
                 *setup->links ? "# It also puts these links back.\n" : "", setup->links, hold, hold);

        /* On a host that waits, "systemctl stop" of the service cancels the job of Wants=. The host would then hold the
         * lock and run nothing. So the hold also starts the units when it gets the lock. */
        text_add(add->texts[PART_HOLD], SERVICE_TEXT_BYTES,
                 HEAD "[Unit]\nWants=%s\n" TIMES "ExecStartPost=-+systemctl start --no-block %s\n", wanted, wanted);

        text = add->texts[PART_CHECK];
        if (tool->service_check) {
                text_add(text, SERVICE_TEXT_BYTES, HEAD "[Service]\nEnvironment=\"CHECK=");
                add_escaped(text, tool->service_check);
                text_add(text, SERVICE_TEXT_BYTES, "\"\n");
        }

        text = add->texts[PART_ADDRESS];
        for (size_t i = 0; i < tool->address_count; i++)
                text_add(text, SERVICE_TEXT_BYTES, "%s%s%s", i == 0 ? HEAD "[Service]\nEnvironment=\"ADDRESS=" : " ",
                         tool->addresses[i], i + 1 == tool->address_count ? "\"\n" : "");
}

static unsigned parts_of(const struct add *add)
{
        unsigned parts = 0;

        for (enum part part = 0; part < PARTS; part++)
                parts |= *add->texts[part] ? 1U << part : 0;
        return parts;
}

static void print_files(const struct add *add)
{
        char path[PATH_MAX];

        if (add->tool->json) {
                service_tell(add->tool, add->setup, parts_of(add), NULL, "%s", "");
                return;
        }
        for (enum part part = 0; part < PARTS; part++)
                if (*add->texts[part])
                        (void)printf("%s%s\n%s", part > 0 ? "\n" : "", setup_path(add->setup, part, path),
                                     add->texts[part]);
}

/* A check or an address that changes stops first, while systemd still has its old settings. */
static int write_part(const struct add *add, enum part part)
{
        const struct setup *setup = add->setup;
        char old[SERVICE_TEXT_BYTES], path[PATH_MAX];
        int code = EXIT_YES;

        (void)setup_read(setup, part, old);
        if (strcmp(old, add->texts[part]) == 0)
                return EXIT_YES;
        if (part == PART_CHECK || part == PART_ADDRESS)
                code = SYSTEMCTL("stop", setup->units[part]);
        if (part == PART_CHECK)
                (void)unlink(mark_ill_path(setup->name, path));
        if (code == EXIT_YES)
                code = setup_write(setup, part, add->texts[part]);
        if (code == EXIT_YES && !*add->texts[part])
                (void)tool_fail(0, "deleted %s, because this command has no %s", setup_path(setup, part, path),
                                part == PART_CHECK ? "--check" : "--address");
        return code;
}

/* --- the steps --- */

/* Returns when this host has the lock, or when it is clear that it will not get it now. */
static int wait_for_hold(struct add *add)
{
        const char *hold = add->setup->units[PART_HOLD];
        const struct service *service = add->view.services->all;
        uint64_t end_ms = clock_boottime_ms() + PATIENCE_MS;

        for (;;) {
                const char *state = systemctl_get(hold, "ActiveState");
                bool is_late = clock_boottime_ms() >= end_ms;
                int code = view_read(add->tool, &add->view);

                if (code || add->is_drained || strcmp(state, "active") == 0)
                        return code;
                if (view_find_here(&add->view, &service->next) && (service->holders.count > 0 || is_late))
                        return EXIT_YES;
                if (is_late || strcmp(state, "failed") == 0)
                        return tool_fail(EXIT_USAGE, "%s does not wait for its lock: \"journalctl -u %s\" says why",
                                         hold, hold);
                (void)poll(NULL, 0, SERVICE_POLL_MS);
        }
}

/* The first drop-in has no Wants=, which would start the service before it is bound. A failure changes nothing. */
static int start_hold(struct add *add)
{
        const struct setup *setup = add->setup;
        const char *hold = setup->units[PART_HOLD];
        bool is_new = !setup_read(setup, PART_HOLD, (char[SERVICE_TEXT_BYTES]){ 0 });
        bool holds = systemctl_is(hold, "active"), waits = systemctl_is(hold, "activating");
        int code = is_new ? setup_write(setup, PART_HOLD, HEAD TIMES) : EXIT_YES;

        if (code == EXIT_YES)
                code = SYSTEMCTL("daemon-reload");
        /* A hold that was set up by hand gets the new times when it starts again. */
        if (code == EXIT_YES && !holds)
                code = SYSTEMCTL(is_new && waits ? "restart" : "start", "--no-block", hold);
        if (code == EXIT_YES)
                code = wait_for_hold(add);
        if (code == EXIT_YES || !is_new)
                return code;
        if (!holds && !waits)
                (void)SYSTEMCTL("stop", hold);
        if (setup_write(setup, PART_HOLD, "") == EXIT_YES)
                (void)SYSTEMCTL("daemon-reload");
        return code;
}

static int bind_unit(struct add *add)
{
        const struct setup *setup = add->setup;
        const char *hold = setup->units[PART_HOLD], *unit = setup->units[PART_SERVICE];
        int code = EXIT_YES;

        for (enum part part = 0; code == EXIT_YES && part < PARTS; part++)
                code = write_part(add, part);
        if (code == EXIT_YES)
                code = SYSTEMCTL("enable", "--no-reload", hold);
        if (code == EXIT_YES)
                code = links_disable(setup);
        setup_sync();
        if (code == EXIT_YES)
                code = SYSTEMCTL("daemon-reload");
        /* systemd does not stop a unit that is bound to a hold that waits. From now on it would not start it. */
        if (code == EXIT_YES && runs(setup) && !systemctl_is(hold, "active"))
                code = SYSTEMCTL("stop", unit);
        /* If the hold runs already, this still starts the units that it wants. */
        return code ? code : SYSTEMCTL("start", "--no-block", hold);
}

/* Other units that start the service would wait for the lock, and the boot would not finish. */
static void warn_of_others(const struct setup *setup)
{
        const char *unit = setup->units[PART_SERVICE], *others = systemctl_get(unit, "RequiredBy");

        if (!*others)
                others = systemctl_get(unit, "WantedBy");
        if (*others && strcmp(others, setup->units[PART_HOLD]) != 0)
                (void)tool_fail(0, "these units start %s, and may now wait for its lock: %s", unit, others);
}

static int conclude(struct add *add)
{
        const struct setup *setup = add->setup;
        const struct service *service = add->view.services->all;
        const struct service_host *holder, *place;
        bool holds = systemctl_is(setup->units[PART_HOLD], "active");
        bool has_failed = holds && SYSTEMCTL("start", setup->units[PART_SERVICE]) != EXIT_YES;

        (void)view_read(add->tool, &add->view);
        holder = view_find_other(&add->view, &service->holders);
        place = view_find_here(&add->view, &service->next);
        if (holds)
                service_tell(add->tool, setup, parts_of(add), add->view.here, "%s %s on this host.%s", setup->name,
                             has_failed ? "has failed" : "runs",
                             service->next.count > 0 ? "" : " Run the same command on the others.");
        else
                service_tell(add->tool, setup, parts_of(add), holder ? holder->name : NULL,
                             "%s runs %s%s%s. This host %s.", setup->name,
                             holder ? "on " : "nowhere now", holder ? holder->name : "",
                             !add->ran ? "" : holder ? ", so it was stopped here" : ", and was stopped here",
                             add->is_drained ? "is drained" : place == service->next.all ? "is next" : "waits in line");
        return has_failed ? EXIT_NO : EXIT_YES;
}

int service_add(struct tool *tool, struct setup *setup)
{
        struct add add = { .tool = tool, .setup = setup, .is_drained = mark_is_drained(&(struct mark){ .age_ms = 0 }) };
        int code = check_arguments(tool);

        if (code == EXIT_YES && systemd_runs())
                code = check_unit(setup);
        if (code == EXIT_YES && systemd_runs())
                code = service_check_options(tool, setup);
        if (code == EXIT_YES)
                code = links_collect(setup);
        if (code)
                return code;
        compose(&add);
        if (tool->print) {
                print_files(&add);
                return EXIT_YES;
        }
        (void)umask(022);
        code = check_lock(&add);
        if (code == EXIT_YES)
                code = start_hold(&add);
        if (code == EXIT_YES)
                code = bind_unit(&add);
        if (code == EXIT_YES) {
                warn_of_others(setup);
                code = conclude(&add);
        }
        view_close(&add.view);
        return code;
}
