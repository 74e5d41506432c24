/* report.c - keeps the reports of this process in a list. After trouble_open, each report also has a file. Readers
 * ignore that file unless a process holds a write lock on it. So a report ends with its process, and nobody has to
 * clean up. */
#include "trouble/report.h"

#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdarg.h>
#include <string.h>
#include <sys/queue.h>
#include <sys/stat.h>

#include "base/alloc.h"
#include "base/os/clock.h"
#include "base/os/file.h"
#include "base/text.h"
#include "format/line.h"

struct entry {
        LIST_ENTRY(entry) link;
        struct trouble trouble;
        /* Both times are on CLOCK_MONOTONIC. begun_ms is when the report was first made. The report is shown from
         * due_ms on. due_ms is 0 if the report was already due at the last call of trouble_report. */
        uint64_t begun_ms, due_ms;
        int fd; /* its file, which this process has locked; -1: it has no file */
};

static LIST_HEAD(, entry) entries;
static char directory[PATH_MAX / 2]; /* "": reports are only in memory */

const char *trouble_directory(void)
{
        return getenv("DLOCK_TROUBLE_DIRECTORY") ?: "/run/dlock-trouble";
}

void trouble_open(const char *subdirectory)
{
        (void)snprintf(directory, sizeof(directory), "%s/%s", trouble_directory(), subdirectory);
}

const char *trouble_command(const char *verb, const char *unit, char command[TROUBLE_COMMAND_BYTES])
{
        const char *quote = strchr(unit, '\\') ? "'" : "";

        (void)snprintf(command, TROUBLE_COMMAND_BYTES, "%s %s%s%s", verb, quote, unit, quote);
        return command;
}

/* Creates a new file, locks it, writes the report, and renames the file into place. mkostemp creates the file with mode
 * 0600, and it becomes readable for all only after it is locked. Otherwise another user could take a read lock first.
 * The write lock would then fail, and there would be no report (SAFETY.md O6).
 *
 * The report's previous file is unlocked even if the write fails, for example because /run is full. So readers then see
 * no report, rather than an outdated one. */
static void write_file(struct entry *entry)
{
        char path[PATH_MAX], unfinished[PATH_MAX];
        struct bytes text = {};

        /* The chmod undoes a strict umask, because the node reads the reports as another user. */
        if (mkdir(directory, 0755) == 0)
                (void)chmod(directory, 0755);
        /* The file's name is "+" and the key, with each slash replaced by "+". So the key "disk/web" gives
         * "+disk+web". */
        (void)snprintf(path, sizeof(path), "%s/+%s", directory, entry->trouble.key);
        for (char *slash = path + strlen(directory) + 1; (slash = strchr(slash, '/'));)
                *slash = '+';
        line_printf(&text, "%" PRIu64 " ", entry->due_ms);
        trouble_put(&text, &entry->trouble);
        (void)snprintf(unfinished, sizeof(unfinished), "%s/.XXXXXX", directory);
        int fd = mkostemp(unfinished, O_CLOEXEC);
        if (fd >= 0 &&
            (fcntl(fd, F_SETLK, &(struct flock){ .l_type = F_WRLCK }) < 0 || file_write(fd, text.data, text.size) < 0 ||
             fchmod(fd, 0644) < 0 || rename(unfinished, path) < 0)) {
                (void)unlink(unfinished);
                (void)close(TAKE_FD(fd));
        }
        cleanup_close(&entry->fd);
        entry->fd = fd;
        bytes_done(&text);
}

static struct entry *find_entry(const char *key)
{
        struct entry *entry;

        LIST_FOREACH(entry, &entries, link)
                if (strncmp(entry->trouble.key, key, sizeof(entry->trouble.key) - 1) == 0)
                        return entry;
        return NULL;
}

static struct entry *add_entry(void)
{
        struct entry *entry = alloc_zeroed(1, sizeof(*entry));

        entry->trouble.since_wall_ms = clock_wall_ms();
        entry->begun_ms = clock_monotonic_ms();
        entry->fd = -1;
        LIST_INSERT_HEAD(&entries, entry, link);
        return entry;
}

void trouble_report(struct trouble_report report, const char *format, ...)
{
        struct entry *known = find_entry(report.key), *entry = known ? known : add_entry();
        struct trouble trouble = { .since_wall_ms = entry->trouble.since_wall_ms };
        uint64_t due_ms = entry->begun_ms + report.after_ms;
        va_list values;

        (void)text_add(trouble.kind, sizeof(trouble.kind), "%s", report.kind ? report.kind : "");
        (void)text_add(trouble.key, sizeof(trouble.key), "%s", report.key);
        (void)text_add(trouble.command, sizeof(trouble.command), "%s", report.command);
        va_start(values, format);
        (void)vsnprintf(trouble.text, sizeof(trouble.text), format, values);
        va_end(values);
        if (due_ms <= clock_monotonic_ms())
                due_ms = 0;
        /* Nothing needs to be written if the file exists, and already says the same. */
        if (entry->fd >= 0 && entry->due_ms == due_ms && memcmp(&entry->trouble, &trouble, sizeof(trouble)) == 0)
                return;
        entry->trouble = trouble;
        entry->due_ms = due_ms;
        if (*directory)
                write_file(entry);
}

/* The file is not deleted, because another process may have replaced it with its own report. Closing it drops the lock,
 * and readers ignore a file without a lock. */
void trouble_end(const char *key)
{
        struct entry *entry = find_entry(key);

        if (!entry)
                return;
        cleanup_close(&entry->fd);
        LIST_REMOVE(entry, link);
        free(entry);
}

void trouble_prove_life(const char *unit)
{
        const struct entry *entry = find_entry(unit);
        char command[TROUBLE_COMMAND_BYTES];

        /* Ending the report and making it anew restarts its delay of TROUBLE_HANG_MS. That writes a file each time, so
         * skip it if the delay was restarted recently. */
        if (entry && clock_monotonic_ms() - entry->begun_ms < TROUBLE_LIFE_MS / 2)
                return;
        trouble_end(unit);
        trouble_report(
                (struct trouble_report){ .key = unit,
                                         .command = trouble_command("systemctl restart --no-block", unit, command),
                                         .after_ms = TROUBLE_HANG_MS },
                "the process of %s hangs", unit);
}

void trouble_list_own(struct bytes *list)
{
        const struct entry *entry;

        LIST_FOREACH(entry, &entries, link)
                if (entry->due_ms <= clock_monotonic_ms())
                        trouble_put(list, &entry->trouble);
}
