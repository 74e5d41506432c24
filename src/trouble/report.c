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

/* --- the file of a report --- */

/* The file's name is "+" and the key, with each slash replaced by "+". So the key "disk/web" gives "+disk+web". */
static void make_path(const char *key, char ret_path[PATH_MAX])
{
        (void)snprintf(ret_path, PATH_MAX, "%s/+%s", directory, key);
        for (char *at = ret_path + strlen(directory) + 1; *at != '\0'; at++)
                if (*at == '/')
                        *at = '+';
}

/* A new file has the mode 0600, and becomes readable for all only after it is locked. Otherwise another user could take
 * a read lock first. The write lock would then fail, and there would be no report (ADD-ONS.md O6). */
static bool lock_and_fill(int fd, const struct bytes *text)
{
        struct flock lock = { .l_type = F_WRLCK };

        if (fcntl(fd, F_SETLK, &lock) < 0)
                return false;
        if (file_write(fd, text->data, text->size) < 0)
                return false;
        return fchmod(fd, 0644) == 0;
}

/* Replaces the file of this key atomically. Returns the descriptor that keeps it locked, or -1. */
static int create_file(const char *key, const struct bytes *text)
{
        char path[PATH_MAX], unfinished[PATH_MAX];

        /* The chmod undoes a strict umask, because the node reads the reports as another user. */
        if (mkdir(directory, 0755) == 0)
                (void)chmod(directory, 0755);
        make_path(key, path);
        (void)snprintf(unfinished, sizeof(unfinished), "%s/.XXXXXX", directory);

        _cleanup_close_ int fd = mkostemp(unfinished, O_CLOEXEC);

        if (fd < 0)
                return -1;
        if (!lock_and_fill(fd, text) || rename(unfinished, path) < 0) {
                (void)unlink(unfinished);
                return -1;
        }
        return TAKE_FD(fd);
}

static void write_file(struct entry *entry)
{
        _cleanup_(bytes_done) struct bytes text = {};

        line_printf(&text, "%" PRIu64 " ", entry->due_ms);
        trouble_put(&text, &entry->trouble);

        const int fd = create_file(entry->trouble.key, &text);

        /* The old file is unlocked even after a failure, as with a full /run. Otherwise readers would see an outdated
         * report. */
        cleanup_close(&entry->fd);
        entry->fd = fd;
}

/* --- the list --- */

/* A key that was too long has been stored cut, so only that much is compared. */
static struct entry *find_entry(const char *key)
{
        struct entry *entry;

        LIST_FOREACH(entry, &entries, link)
                if (strncmp(entry->trouble.key, key, sizeof(entry->trouble.key) - 1) == 0)
                        return entry;
        return NULL;
}

static struct entry *find_or_add_entry(const char *key)
{
        struct entry *entry = find_entry(key);

        if (entry)
                return entry;
        entry = alloc_zeroed(1, sizeof(*entry));
        entry->trouble.since_wall_ms = clock_wall_ms();
        entry->begun_ms = clock_monotonic_ms();
        entry->fd = -1;
        LIST_INSERT_HEAD(&entries, entry, link);
        return entry;
}

void trouble_report(struct trouble_report report, const char *format, ...)
{
        struct entry *entry = find_or_add_entry(report.key);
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
        if (directory[0] != '\0')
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
