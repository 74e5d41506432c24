#include "needs_own.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/os/file.h"
#include "base/text.h"
#include "edition.h"
#include "format/job_unit.h"
#include "units.h"
#include "variables.h"
#include "dlockctl/syntax/variables_file.h"

#define RECORDS JOB_UNIT_COPIES "/needs"
#define TURNS JOB_UNIT_COPIES "/needs-turns"
/* The start of a job waits no longer for each answer. */
constexpr uint32_t BEFORE_START_MS = 2000;
/* After a change in /etc/default, the files must stay the same for so long. */
constexpr int QUIET_MS = 1000;

/* --- the file below /run --- */

const char *needs_own_path(const char *job)
{
        return phrase(RECORDS "/%s", job_unit(job, "service"));
}

struct needs_record needs_own_read(const char *job)
{
        _cleanup_free_ char *text = nullptr;
        struct needs_record record;

        if (file_read_text(needs_own_path(job), &text) == 0 &&
            needs_record_parse((const uint8_t *)text, strlen(text), &record))
                return record;
        record = needs_make_record(NEEDS_OF_HOST);
        record.edition = NEEDS_FIRST_EDITION;
        return record;
}

static void write_record(const char *job, const struct needs_record *record)
{
        const char *text = needs_format_record(record);
        int r = 0;

        /* A start that waits begins anew when this file changes (run/again.h). */
        if (file_has_text(needs_own_path(job), text))
                return;
        r = file_make_directory(RECORDS, 0755);
        if (r == 0)
                r = file_replace(RECORDS, job_unit(job, "service"), text, strlen(text), 0644);
        if (r < 0)
                tool_die(EXIT_USAGE, "cannot write %s: %s", needs_own_path(job), strerror(-r));
}

/* A start and a change in /etc/default may come together, and the older record must not be the last to be sent.
 * The turn ends when the returned descriptor is closed. */
static int wait_for_turn(const char *job)
{
        const char *path = phrase(TURNS "/%s", job_unit(job, "service"));
        const int r = file_make_directory(TURNS, 0700);
        const int fd = r < 0 ? -1 : open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);

        if (fd < 0 || flock(fd, LOCK_EX) < 0)
                tool_die(EXIT_USAGE, "cannot lock %s: %s", path, strerror(r < 0 ? -r : errno));
        return fd;
}

void needs_own_delete(const char *job)
{
        (void)unlink(needs_own_path(job));
        (void)unlink(phrase(TURNS "/%s", job_unit(job, "service")));
        edition_delete(job);
}

/* --- publishing --- */

/* Returns false if the file has a fault. No start runs the job then, and the host reports that by itself. */
static bool read_names(const char *job, char names[LIMIT_NEEDS_NAMES_BYTES + 1])
{
        struct variables_file file;
        struct assignment assignment;
        const int r = variables_file_load(variables_admin_path(job), &file);

        /* A link to a file that does not exist is a fault too. */
        if (r < 0)
                return r == -ENOENT && lstat(variables_admin_path(job), &(struct stat){}) < 0;
        while (variables_file_next(&file, &assignment)) {
                if (assignment.fault)
                        return false;
                /* Names beyond the limit are not listed, so no host needs them. */
                (void)needs_add_name(names, assignment.name);
        }
        return true;
}

struct own_record {
        struct needs_record record;
        bool has_fault; /* the names are then the last that were read since the boot */
};

static struct own_record find_record(const char *job)
{
        struct own_record own = { .record = needs_make_record(NEEDS_OF_HOST) };

        own.has_fault = !read_names(job, own.record.names);
        if (own.has_fault)
                (void)strcpy(own.record.names, needs_own_read(job).names);
        own.record.edition = edition_read(job);
        return own;
}

static bool is_same_record(const struct needs_record *a, const struct needs_record *b)
{
        return a->edition == b->edition && strcmp(a->names, b->names) == 0;
}

void needs_own_publish(struct dlock *dlock, const char *job, uint32_t timeout_ms)
{
        PHRASE_SCOPE;
        _cleanup_close_ _unused_ const int turn = wait_for_turn(job);
        struct own_record own = find_record(job);
        struct needs_record stored;
        struct needs_list list;

        write_record(job, &own.record);
        if (!dlock || !needs_ask(dlock, job, NEEDS_OF_THIS_NODE, timeout_ms, &list) || !list.is_kept)
                return;

        const bool is_stored = needs_find_record(&list, own.record.host, &stored);

        /* A fault takes no name out of the list. */
        if (is_stored && own.has_fault)
                (void)strcpy(own.record.names, stored.names);
        if (!is_stored || !is_same_record(&own.record, &stored))
                (void)needs_store(dlock, job, &own.record, timeout_ms);
}

void needs_drop_host(struct dlock *dlock, const char *job, const char *host)
{
        PHRASE_SCOPE;
        struct needs_record record;
        struct needs_list list;

        if (!needs_ask(dlock, job, NEEDS_OF_THIS_NODE, /* timeout_ms= */ 0, &list) ||
            !needs_find_record(&list, host, &record))
                return;
        record.edition = 0;
        record.names[0] = '\0';
        if (!needs_store(dlock, job, &record, /* timeout_ms= */ 0))
                return;

        /* All hosts may leave at once, so this reads the others only now. */
        const struct needs_record no_edition = needs_make_record(NEEDS_OF_WORK);

        if (needs_ask(dlock, job, NEEDS_CONSISTENT, /* timeout_ms= */ 0, &list) && list.records[0] == '\0' &&
            list.edition != 0)
                (void)needs_store(dlock, job, &no_edition, /* timeout_ms= */ 0);
}

/* --- dlockctl job list-variables [SERVICE], for the units of dlock --- */

/* A job may have servers of its own. */
static void publish_installed(const struct tool *tool, const struct job_setup *setup)
{
        _cleanup_dlock_ struct dlock *dlock = nullptr;
        struct tool of_job = *tool;
        char ignored[ERROR_BYTES];

        of_job.servers = setup->options.servers ?: tool->servers;
        (void)tool_make_handle(&of_job, /* client= */ nullptr, &dlock, ignored, sizeof(ignored));
        needs_own_publish(dlock, setup->name, BEFORE_START_MS);
}

/* Returns true if the record of any job has changed. */
static bool publish_changed(const struct tool *tool)
{
        _cleanup_free_ const char **paths = units_list_services();
        bool has_changed = false;

        for (size_t i = 0; paths && paths[i]; i++) {
                PHRASE_SCOPE;
                struct job_setup setup;

                if (units_try_read(paths[i], &setup) != UNITS_READ)
                        continue;

                const struct needs_record now = find_record(setup.name).record;

                if (!file_has_text(needs_own_path(setup.name), needs_format_record(&now))) {
                        publish_installed(tool, &setup);
                        has_changed = true;
                }
        }
        return has_changed;
}

void job_list_variables(struct tool *tool, char **operands)
{
        const char *service = operands[0];
        struct job_setup setup;

        if (service) {
                if (units_try_read(phrase(SERVICES_UNITS "/%s", service), &setup) == UNITS_READ)
                        publish_installed(tool, &setup);
                return;
        }
        /* systemd does not start this command again for a change that comes while it runs. */
        (void)publish_changed(tool);
        do
                (void)poll(nullptr, 0, QUIET_MS);
        while (publish_changed(tool));
}

/* --- comparing --- */

const char *needs_own_find_lack(const char *job, const struct needs_record *own, const struct needs_list *list)
{
        char name[LIMIT_UNIT_BYTES + 1];

        if (needs_find_lack(list->names, own->names, name))
                return phrase("%s lacks %s, which %s has", variables_admin_path(job), name, list->names_host);
        if (list->edition != 0 && list->edition != own->edition)
                return phrase("a deploy on %s has changed the variables of its table, and this host has missed that",
                              list->edition_host);
        return nullptr;
}

void needs_own_warn(struct dlock *dlock, const char *job)
{
        PHRASE_SCOPE;
        const struct needs_record own = needs_own_read(job);
        struct needs_list list;

        if (!needs_ask(dlock, job, NEEDS_OF_THIS_NODE, /* timeout_ms= */ 0, &list))
                return;

        const char *lack = needs_own_find_lack(job, &own, &list);
        const bool lacks_only_values = lack && !needs_find_lack(list.names, own.names, (char[LIMIT_UNIT_BYTES + 1]){});

        if (lacks_only_values)
                tool_warn(
                        "this host does not run %s: %s. This file changes no value here. If it is the newest one, "
                        "run \"dlockctl job needs --forget-values %s\"",
                        job, lack, jobs_quote(job));
        else if (lack)
                tool_warn("this host does not run %s yet: %s. Copy that file", job, lack);
}
