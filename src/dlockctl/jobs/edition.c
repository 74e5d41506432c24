#include "edition.h"

#include <errno.h>
#include <inttypes.h>
#include <sha2.h>
#include <string.h>
#include <unistd.h>

#include "base/os/file.h"
#include "dlockctl/needs.h"
#include "env_file.h"
#include "units.h"

/* It is beside the values, so that a backup or a copy of /etc has both or neither. systemd skips names with a dot. */
#define EDITIONS SERVICES_UNITS "/.dlock-editions"

struct values {
        uint64_t edition; /* 0: there are none */
        char hash[SHA256_DIGEST_STRING_LENGTH];
};

struct memory {
        struct values now, before;
};

static struct values describe_values(uint64_t edition, const struct crontab_variables *variables)
{
        const char *text = env_file_compose(variables) ?: "";
        struct values values = { .edition = edition };

        (void)SHA256Data((const uint8_t *)text, strlen(text), values.hash);
        return values;
}

/* --- the file: one line for the present values, and one for the previous ones --- */

static const char *format_path(const char *job)
{
        return phrase(EDITIONS "/%s", job_unit(job, "service"));
}

static bool take_values(const char **text, struct values *ret_values)
{
        struct line line;

        if (!line_next(text, ' ', &line))
                return false;
        ret_values->edition = line_read_number(&line);
        line_read_optional(&line, ret_values->hash, sizeof(ret_values->hash));
        return !line.bad;
}

/* Without a file, now.edition is 0. */
static struct memory read_memory(const char *job)
{
        _cleanup_free_ char *text = nullptr;
        const int r = file_read_text(format_path(job), &text);
        struct memory memory = { 0 };
        const char *rest = text;

        if (r == -ENOENT)
                return memory;
        if (r < 0)
                tool_die(EXIT_USAGE, "cannot read %s: %s", format_path(job), strerror(-r));
        if (!take_values(&rest, &memory.now) || !take_values(&rest, &memory.before))
                tool_die(EXIT_USAGE, "%s is damaged: delete it, and apply the table of %s again", format_path(job),
                         job);
        return memory;
}

static void write_memory(const char *job, const struct memory *memory)
{
        const char *text = phrase("%" PRIu64 " %s\n%" PRIu64 " %s\n", memory->now.edition, memory->now.hash,
                                  memory->before.edition, memory->before.edition != 0 ? memory->before.hash : "-");
        int r = file_make_directory(EDITIONS, 0700);

        if (r == 0)
                r = file_replace(EDITIONS, job_unit(job, "service"), text, strlen(text), 0600);
        if (r < 0)
                tool_die(EXIT_USAGE, "cannot write %s: %s", format_path(job), strerror(-r));
}

uint64_t edition_read(const char *job)
{
        return read_memory(job).now.edition ?: NEEDS_FIRST_EDITION;
}

void edition_delete(const char *job)
{
        (void)unlink(format_path(job));
        (void)rmdir(EDITIONS);
}

/* --- the cluster --- */

static _Noreturn void die_of_cluster(const char *job)
{
        tool_die(EXIT_UNKNOWN, "the cluster has not recorded %s; run this command again", job);
}

static struct needs_list read_list(const struct tool *tool, const char *job)
{
        struct needs_list list;

        if (!needs_ask(tool->dlock, job, NEEDS_CONSISTENT, /* timeout_ms= */ 0, &list))
                die_of_cluster(job);
        return list;
}

/* Returns an edition that no host has, or remembers as its previous one. The lock of the table makes the index new.
 * The other numbers can be higher after the cluster was created anew. */
static uint64_t find_new_edition(const struct needs_list *list, const struct memory *memory)
{
        uint64_t highest = MAX(list->edition, memory->now.edition);
        struct needs_record record;

        highest = MAX(highest, memory->before.edition);
        highest = MAX(highest, list->index);
        for (const char *rest = list->records; needs_take_record(&rest, &record);)
                highest = MAX(highest, record.edition);
        return highest + 1;
}

/* Returns false if the cluster refuses the record, as it does from a guest. */
static bool store(const struct tool *tool, const char *job, const struct needs_record *record)
{
        const struct dlock_request request = needs_request_store(job, /* token= */ 0, record, /* timeout_ms= */ 0);
        struct dlock_answer answer;

        if (dlock_ask(tool->dlock, &request, &answer) < 0 || !needs_is_settled(&answer))
                die_of_cluster(job);
        return answer.outcome == DLOCK_YES;
}

/* The record of this host goes first, so that the cluster never has an edition that no host has. */
static bool declare_edition(const struct tool *tool, const char *job, const struct needs_list *list, uint64_t edition)
{
        struct needs_record of_host = needs_make_record(NEEDS_OF_HOST), of_work = needs_make_record(NEEDS_OF_WORK);

        (void)needs_find_record(list, of_work.host, &of_host);
        of_host.edition = edition;
        of_work.edition = edition;
        return store(tool, job, &of_host) && store(tool, job, &of_work);
}

/* --- a deploy --- */

void edition_begin_deploy(const struct tool *tool, const struct job_setup *wanted)
{
        PHRASE_SCOPE;
        struct job_setup installed;

        if (!job_has_units(wanted->name)) {
                const uint64_t edition = read_list(tool, wanted->name).edition ?: NEEDS_FIRST_EDITION;

                edition_delete(wanted->name);
                if (edition != NEEDS_FIRST_EDITION)
                        write_memory(wanted->name,
                                     &(struct memory){ .now = describe_values(edition, &wanted->variables) });
                return;
        }
        if (read_memory(wanted->name).now.edition != 0)
                return;

        /* No deploy has changed the values yet. Values that cannot be read count as unchanged. */
        const bool is_readable = units_try_read(job_unit_path(wanted->name, "service"), &installed) == UNITS_READ &&
                                 installed.variables_error == 0;
        const struct crontab_variables *variables = is_readable ? &installed.variables : &wanted->variables;
        const struct values values = describe_values(NEEDS_FIRST_EDITION, variables);

        if (strcmp(values.hash, describe_values(NEEDS_FIRST_EDITION, &wanted->variables).hash) != 0)
                write_memory(wanted->name, &(struct memory){ .now = values });
}

void edition_end_deploy(const struct tool *tool, const struct job_setup *wanted)
{
        PHRASE_SCOPE;
        const struct memory memory = read_memory(wanted->name);
        struct values values = describe_values(memory.now.edition, &wanted->variables);

        if (memory.now.edition == 0 || strcmp(values.hash, memory.now.hash) == 0)
                return;

        const struct needs_list list = read_list(tool, wanted->name);
        const bool is_barred = list.edition != 0 && list.edition != memory.now.edition;
        const bool returns = memory.before.edition != 0 && strcmp(values.hash, memory.before.hash) == 0;

        if (is_barred) {
                values.edition = list.edition;
        } else if (list.is_kept) {
                values.edition = returns ? memory.before.edition : find_new_edition(&list, &memory);
                /* A guest cannot begin an edition. Its next deploy counts as a change again, and takes that of a
                 * member. */
                if (!declare_edition(tool, wanted->name, &list, values.edition))
                        return;
        }
        write_memory(wanted->name, &(struct memory){ .now = values, .before = memory.now });
}
