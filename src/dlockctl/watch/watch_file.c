#include "watch_file.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/id128.h"
#include "base/os/file.h"

#define LINE_BYTES 512
/* A pair has two numbers of 20 digits, each followed by a space. */
#define PAIR_BYTES 42
#define NUMBERS_BYTES (2 * PAIR_BYTES)
#define PAUSE_MS 1000

/* --- writing --- */

/* Returns the length of the line. */
static size_t format_line(const struct watch_file *file, struct watch_position position, char line[LINE_BYTES])
{
        char cluster[ID128_TEXT_BYTES], pair[PAIR_BYTES + 1];

        if (dlock_get_cluster(file->dlock, cluster, sizeof(cluster)) < 0)
                (void)strcpy(cluster, "-");
        (void)snprintf(pair, sizeof(pair), "%020" PRIu64 " %020" PRIu64 " ", position.after, position.done);
        return (size_t)snprintf(line, LINE_BYTES, "%s%s%s %.*s\n", pair, pair, cluster, DLOCK_NAME_MAX,
                                file->prefix ? file->prefix : "");
}

static void report_write_error(struct watch_file *file)
{
        if (!file->write_has_failed)
                tool_warn("cannot write %s: %s; no command runs until this works", file->path, strerror(errno));
        file->write_has_failed = true;
}

/* Returns true if the position is on disk. Otherwise errno says why not. */
static bool write_and_sync(struct watch_file *file, struct watch_position position)
{
        char line[LINE_BYTES];
        const size_t size = format_line(file, position, line);

        /* On a full disk, pwrite may write only a part of the line, and then sets no errno. */
        errno = ENOSPC;
        if (pwrite(file->fd, line, size, 0) != (ssize_t)size)
                return false;
        if (ftruncate(file->fd, (off_t)size) < 0 || fdatasync(file->fd) < 0)
                return false;
        /* A power cut could remove a new file, so the first write also syncs the directory. */
        if (!file->is_directory_synced)
                file->is_directory_synced = file_sync_directory_of(file->path) == 0;
        return file->is_directory_synced;
}

void watch_file_write(struct watch_file *file, struct watch_position position)
{
        if (!write_and_sync(file, position)) {
                report_write_error(file);
        } else if (file->write_has_failed) {
                tool_warn("%s can be written again", file->path);
                file->write_has_failed = false;
        }
}

int watch_file_drop_position(const char *directory, const char *name)
{
        /* A part of a line shows that commands have run, but has no position. */
        static const char part[] = "0 1";

        return file_replace(directory, name, part, strlen(part), 0600);
}

/* --- reading --- */

/* Returns false for a file that the user has named by mistake, and that must not be overwritten. It accepts a partial
 * line and zero bytes, which a crash of the host can leave. */
static bool looks_like_state(const char *line, size_t size)
{
        return line[0] == '\0' || strspn(line, "0123456789 ") >= MIN(size, (size_t)NUMBERS_BYTES);
}

/* Returns "0 0" if the line is damaged, or is for another cluster or prefix. */
static struct watch_position parse_line(const struct watch_file *file, const char *line)
{
        struct watch_position position = { .after = 0, .done = 0 };
        char own_line[LINE_BYTES], *rest;

        (void)format_line(file, position, own_line); /* only its end is needed, to compare it */
        if (strlen(line) <= NUMBERS_BYTES)
                return position;

        const bool are_pairs_equal = memcmp(line, line + PAIR_BYTES, PAIR_BYTES) == 0;
        const bool has_own_cluster_and_prefix = strcmp(line + NUMBERS_BYTES, own_line + NUMBERS_BYTES) == 0;

        if (are_pairs_equal && has_own_cluster_and_prefix) {
                position.after = strtoull(line, &rest, 10);
                position.done = strtoull(rest, NULL, 10);
        }
        return position;
}

/* Returns false for an empty file, and if all its numbers are 0. A damaged line may have had others, so it counts. */
static bool shows_earlier_work(const char *line, size_t size)
{
        return size > 0 && strspn(line, "0 ") < NUMBERS_BYTES;
}

static void open_or_die(struct watch_file *file)
{
        struct stat status;

        for (;;) {
                file->fd = open(file->path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
                if (file->fd >= 0)
                        break;
                if (errno != ENOSPC && errno != EDQUOT)
                        tool_die(EXIT_USAGE, "cannot open %s: %s", file->path, strerror(errno));
                report_write_error(file);
                (void)poll(NULL, 0, PAUSE_MS);
        }
        if (fstat(file->fd, &status) < 0 || !S_ISREG(status.st_mode))
                tool_die(EXIT_USAGE, "%s is not a regular file: expected another path", file->path);
        if (flock(file->fd, LOCK_EX | LOCK_NB) < 0)
                tool_die(EXIT_USAGE, "%s is used by another watch: expected a file of its own for each", file->path);
}

enum watch_file_content watch_file_open(struct watch_file *file, struct watch_position *ret_position)
{
        char line[LINE_BYTES] = "";

        open_or_die(file);

        const ssize_t size = pread(file->fd, line, sizeof(line) - 1, 0);

        if (size < 0)
                tool_die(EXIT_USAGE, "cannot read %s: %s", file->path, strerror(errno));
        if (!looks_like_state(line, (size_t)size))
                tool_die(EXIT_USAGE, "%s is not a state of dlockctl watch: expected another file", file->path);
        /* The file is valid for only one cluster. If the server's address is new, the library learns the id of its
         * cluster only from an answer. So ask something before parse_line() needs that id. */
        if (size > 0)
                (void)dlock_ask(file->dlock, &(struct dlock_request){ .operation = DLOCK_OP_STATUS }, NULL);

        const struct watch_position position = parse_line(file, line);

        if (position.after == 0)
                return shows_earlier_work(line, (size_t)size) ? WATCH_FILE_UNUSABLE : WATCH_FILE_UNUSED;
        *ret_position = position;
        return WATCH_FILE_RESUMABLE;
}
