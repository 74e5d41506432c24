/* watch_state.c - the file of "dlockctl watch --exec --state", which records the changes whose command has run.
 *
 * Before a command runs, the file records all earlier changes as done. So whatever ends a watch, the next one misses no
 * change, and repeats at most the last one. While the file cannot be written, no command runs.
 *
 * A watch can resume only after a whole log entry, but one entry can change many locks. So the file has a pair of
 * numbers: AFTER is the index up to which all entries are done, and DONE counts the later changes that are done too.
 * For example, if entry 8 releases three locks, the pair goes from "7 0" over "7 1" and "7 2" to "8 0".
 *
 * A new watch first lists the held locks, and runs the command for each. It cannot resume within that list, so AFTER is
 * 0 until the list is complete. The next watch therefore finds one of three cases:
 *
 *   "7 2"   It resumes after entry 7, and skips two changes.
 *   "0 0"   No command has run yet. It begins with the list.
 *   "0 2"   Commands have run, but it cannot resume. It tells the command that changes are lost, and lists again.
 *
 * The file has one line: "AFTER DONE AFTER DONE CLUSTER PREFIX". It is overwritten in place, which needs no free space
 * on the disk. If a crash of the host mixes the new line with the old one, the two pairs differ, and the next watch
 * cannot resume. */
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
#include "watch.h"

#define LINE_BYTES 512
/* A pair has two numbers of 20 digits, each followed by a space. */
#define PAIR_BYTES 42
#define NUMBERS_BYTES (2 * PAIR_BYTES)
#define PAUSE_MS 1000

/* Returns the size. The cluster and the prefix follow the numbers, and must match in the next watch. */
static size_t format_state(const struct watch_state *state, char line[LINE_BYTES])
{
        char cluster[ID128_TEXT_BYTES], pair[PAIR_BYTES + 1];

        if (dlock_get_cluster(state->dlock, cluster, sizeof(cluster)) < 0)
                (void)strcpy(cluster, "-");
        (void)snprintf(pair, sizeof(pair), "%020" PRIu64 " %020" PRIu64 " ", state->after, state->done);
        return (size_t)snprintf(line, LINE_BYTES, "%s%s%s %.*s\n", pair, pair, cluster, DLOCK_NAME_MAX,
                                state->prefix ? state->prefix : "");
}

static void report_write_error(struct watch_state *state)
{
        if (!state->write_has_failed)
                tool_warn("cannot write %s: %s; no command runs until this works", state->path, strerror(errno));
        state->write_has_failed = true;
}

/* Returns true if the state is on disk. Otherwise errno says why not. */
static bool write_and_sync(struct watch_state *state)
{
        char line[LINE_BYTES];
        const size_t size = format_state(state, line);

        /* On a full disk, pwrite may write only a part of the line, and then sets no errno. */
        errno = ENOSPC;
        if (pwrite(state->fd, line, size, 0) != (ssize_t)size || ftruncate(state->fd, (off_t)size) < 0 ||
            fdatasync(state->fd) < 0)
                return false;
        /* A power cut could remove a new file, so the first write also syncs the directory. */
        if (!state->is_directory_synced)
                state->is_directory_synced = file_sync_directory_of(state->path) == 0;
        return state->is_directory_synced;
}

static void write_state(struct watch_state *state)
{
        if (!write_and_sync(state)) {
                report_write_error(state);
        } else if (state->write_has_failed) {
                tool_warn("%s can be written again", state->path);
                state->write_has_failed = false;
        }
}

/* Also accepts a partial line or zeros, which a crash of the host can leave. The watch then begins anew. */
static bool looks_like_state(const char *line, size_t size)
{
        return *line == 0 || strspn(line, "0123456789 ") >= (size < NUMBERS_BYTES ? size : NUMBERS_BYTES);
}

/* The line is intact if its two pairs are equal. It is ours if it has the cluster and the prefix of own_line. */
static bool is_intact_and_ours(const char *line, const char *own_line)
{
        return strlen(line) > NUMBERS_BYTES && memcmp(line, line + PAIR_BYTES, PAIR_BYTES) == 0 &&
               strcmp(line + NUMBERS_BYTES, own_line + NUMBERS_BYTES) == 0;
}

/* Returns false for an empty file, and if all its numbers are 0. A damaged line may have had others, so it counts. */
static bool shows_earlier_work(const char *line, size_t size)
{
        return size > 0 && strspn(line, "0 ") < NUMBERS_BYTES;
}

/* Retries while the disk is too full to create the file. */
static void open_file(struct watch_state *state)
{
        struct stat status;

        while ((state->fd = open(state->path, O_RDWR | O_CREAT | O_CLOEXEC, 0600)) < 0 &&
               (errno == ENOSPC || errno == EDQUOT)) {
                report_write_error(state);
                (void)poll(NULL, 0, PAUSE_MS);
        }
        if (state->fd < 0)
                tool_die(EXIT_USAGE, "cannot open %s: %s", state->path, strerror(errno));
        if (fstat(state->fd, &status) < 0 || !S_ISREG(status.st_mode))
                tool_die(EXIT_USAGE, "%s is not a regular file: expected another path", state->path);
}

/* Opens the file and loads the state. Returns true if changes are lost, because an earlier watch has run commands, and
 * this one cannot resume where that one ended. */
bool watch_state_begin(struct watch_state *state)
{
        char line[LINE_BYTES] = "", own_line[LINE_BYTES], *rest;

        open_file(state);
        if (flock(state->fd, LOCK_EX | LOCK_NB) < 0)
                tool_die(EXIT_USAGE, "%s is used by another watch: expected a file of its own for each", state->path);

        const ssize_t size = pread(state->fd, line, sizeof(line) - 1, 0);

        if (size < 0)
                tool_die(EXIT_USAGE, "cannot read %s: %s", state->path, strerror(errno));
        if (!looks_like_state(line, (size_t)size))
                tool_die(EXIT_USAGE, "%s is not a state of dlockctl watch: expected another file", state->path);
        /* The file is valid for only one cluster. If the server's address is new, the library learns the id of its
         * cluster only from an answer. So ask something before format_state needs that id. */
        if (size > 0)
                (void)dlock_ask(state->dlock, &(struct dlock_request){ .operation = DLOCK_OP_STATUS }, NULL);
        (void)format_state(state, own_line);
        if (is_intact_and_ours(line, own_line)) {
                state->after = strtoull(line, &rest, 10);
                state->done = strtoull(rest, NULL, 10);
        }

        /* AFTER is still 0 if the file is new, damaged or not ours, or if the last watch ended during its list. */
        const bool can_resume = state->after != 0;
        const bool has_lost_changes = !can_resume && shows_earlier_work(line, (size_t)size);

        /* The pair "0 1" keeps the loss on record, in case this watch ends before it has told the command. */
        if (!can_resume)
                state->done = has_lost_changes ? 1 : 0;
        write_state(state);
        return has_lost_changes;
}

bool watch_state_flush(struct watch_state *state)
{
        if (state->write_has_failed)
                write_state(state);
        return !state->write_has_failed;
}

/* Records that the command has run for this change. The library supplies the new AFTER in change->after. For the three
 * changes of entry 8, that is 7, 7 and 8. During a list it is 0. */
void watch_state_done(struct watch_state *state, const struct dlock_change *change)
{
        const bool is_in_list = change->after == 0;
        const bool is_last_of_entry = !is_in_list && change->after >= change->index;
        const bool announces_new_list = is_in_list && change->index == 0;

        /* DONE counts from AFTER or from the start of the list, so it begins again with each new one. */
        if (change->after != state->after || announces_new_list)
                state->done = 0;
        /* The last change of an entry is not counted, because AFTER now covers that whole entry. */
        state->done = is_last_of_entry ? 0 : state->done + 1;
        state->after = change->after;
        write_state(state);
}

/* The log also grows by entries that change no watched lock. AFTER follows them, so that the next watch does not ask
 * for entries that the cluster has forgotten. */
void watch_state_passed(struct watch_state *state, uint64_t index)
{
        if (index <= state->after)
                return;
        state->after = index;
        state->done = 0;
        write_state(state);
}
