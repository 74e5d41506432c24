#include "result_files.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>

#include "base/diag.h"
#include "base/os/file.h"
#include "base/parse.h"
#include "base/phrase.h"
#include "format/mark.h"
#include "service/runs_file.h"

#define NO_SUFFIX ""

struct result_files result_files_open(const char *directory, const char *name)
{
        return (struct result_files){
                .directory = open(directory, O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC),
                .name = name,
        };
}

/* Replaces a file. The file's name is NAME followed by the suffix. mark_format makes its content from the
 * parameters line and kind.
 *
 * This function runs as root, and always creates a new file. It never opens an existing file or link, and does not copy
 * the old file's owner. */
static void write_file_with_mode(const struct result_files *files, const char *suffix, const char *line,
                                 enum mark_kind kind, mode_t mode)
{
        const char *name = phrase("%s%s", files->name, suffix), *unfinished = phrase(".%s", name);
        char text[MARK_BYTES];

        (void)unlinkat(files->directory, unfinished, 0);

        _cleanup_close_ int fd = openat(files->directory, unfinished, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);

        if (fd < 0 || fchmod(fd, mode) < 0 || dprintf(fd, "%s", mark_format(line, kind, text)) < 0 ||
            renameat(files->directory, unfinished, files->directory, name) < 0)
                diag_error("cannot write the file %s: %s", name, strerror(errno));
}

static void write_file(const struct result_files *files, const char *suffix, const char *line, enum mark_kind kind)
{
        write_file_with_mode(files, suffix, line, kind, 0644);
}

bool result_files_put_state(struct result_files *files, const struct service_state *state)
{
        char text[SERVICE_STATE_BYTES];
        const bool has_changed = strcmp(service_state_format(state, text), files->state) != 0;

        if (has_changed ||
            faccessat(files->directory, phrase("%s" MARK_STATE, files->name), F_OK, AT_SYMLINK_NOFOLLOW) < 0)
                write_file(files, MARK_STATE, text, MARK_KIND_PLAIN);
        (void)strcpy(files->state, text);
        return has_changed;
}

void result_files_put_not_watched(const struct result_files *files)
{
        write_file(files, MARK_STATE, service_phase_name(SERVICE_NOT_WATCHED), MARK_KIND_PLAIN);
}

void result_files_put_mark(const struct result_files *files, const struct mark_choice *mark)
{
        switch (mark->action) {
        case MARK_KEEP:
                break;
        case MARK_HEALTHY:
                if (unlinkat(files->directory, files->name, 0) == 0)
                        diag_notice("%s is healthy again on this host", files->name);
                break;
        case MARK_UNHEALTHY:
                write_file(files, NO_SUFFIX, mark->reason, MARK_KIND_PLAIN);
                break;
        case MARK_PART_FAILS:
                write_file(files, NO_SUFFIX, mark->reason, MARK_KIND_PART);
                break;
        case MARK_DOWN:
                write_file(files, NO_SUFFIX, mark->reason, MARK_KIND_DOWN);
                break;
        }
}

void result_files_put_confirmation(const struct result_files *files, uint64_t confirmed_at_ms)
{
        const char *name = phrase("%s" MARK_RUNS, files->name);
        const int r = runs_file_confirm(files->directory, name, confirmed_at_ms);

        if (r < 0)
                diag_error("cannot write the file %s: %s", name, strerror(-r));
}

bool result_files_is_check_awaited(const struct result_files *files)
{
        PHRASE_SCOPE;
        _cleanup_close_ int fd = runs_file_open(files->directory, phrase("%s" MARK_RUNS, files->name));
        pid_t ignored;

        return fd >= 0 && runs_file_find_locker(fd, RUNS_WANTS_CHECK, &ignored);
}

void result_files_put_tried(const struct result_files *files, const char *check_result)
{
        /* It quotes the output of the check, so only root may read it. */
        write_file_with_mode(files, MARK_TRIED, check_result, MARK_KIND_PLAIN, 0600);
}

uint64_t result_files_read_allowance(struct result_files *files)
{
        _cleanup_fclose_ FILE *file = file_open_untrusted(phrase(MARK_ALLOWANCE_PATH, files->name));
        char line[16]; /* a number of this length cannot overflow when a time is added */

        if (!file || !fgets(line, sizeof(line), file) || !parse_u64(mark_parse(line).reason, &files->allowance_ms))
                files->allowance_ms = 0;
        return files->allowance_ms;
}

/* The file is not synced, because a busy disk must not hold the supervisor up. */
bool result_files_put_allowance(struct result_files *files, uint64_t allowance_ms)
{
        if (allowance_ms == files->allowance_ms)
                return false;
        files->allowance_ms = allowance_ms;
        if (allowance_ms == 0) {
                (void)unlink(phrase(MARK_ALLOWANCE_PATH, files->name));
                return true;
        }

        struct result_files lasting = result_files_open(MARK_LASTING_DIRECTORY, files->name);

        write_file(&lasting, MARK_ALLOWANCE, phrase("%" PRIu64, allowance_ms), MARK_KIND_PLAIN);
        cleanup_close(&lasting.directory);
        return true;
}
