#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "cluster.h"
#include "dlockctl/lease/waiting.h"
#include "dlockctl/locks/target.h"

/* A node copies its whole database before it answers. */
#define BACKUP_TIMEOUT_MS 600000
/* The file is often on the node's disk, where a grant would wait for one sync of the whole backup. */
#define SYNC_STEP_BYTES (UINT64_C(2) * 1024 * 1024)

struct options {
        bool force;
};

static bool is_output(const char *path)
{
        return strcmp(path, "-") == 0;
}

/* A target without a file: it is complete when the last byte is written. */
static int begin_output(struct target *target, const char *path)
{
        if (isatty(STDOUT_FILENO))
                return tool_fail(EXIT_USAGE, "standard output is a terminal: expected a file or a pipe, as in dlockctl backup - | gzip >FILE");
        /* A reader that ends early is a failure like any other. */
        (void)signal(SIGPIPE, SIG_IGN);
        *target = (struct target){ .path = path, .unfinished = phrase("standard output"), .fd = fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, 0) };
        return target->fd >= 0 ? EXIT_YES : tool_fail(EXIT_USAGE, "cannot use standard output: %s", strerror(errno));
}

static int write_piece(struct target *target, const struct dlock_answer *piece)
{
        const bool completes_step = target->written % SYNC_STEP_BYTES + piece->size >= SYNC_STEP_BYTES;
        const int code = target_write(target, piece->data, piece->size);

        if (code == EXIT_YES && completes_step && !is_output(target->path))
                return target_sync(target);
        return code;
}

/* Reads the copy from the node, piece by piece. *made describes it. */
static int take_pieces(struct tool *tool, struct target *target, const struct dlock_answer *made)
{
        struct dlock_answer answer;
        int code = EXIT_YES;

        while (code == EXIT_YES && target->written < made->total) {
                if (dlock_backup(tool->dlock, made->backup, target->written, &answer) < 0)
                        return tool_call_failed(tool);
                code = tool_outcome(&answer);
                if (code == EXIT_YES)
                        code = write_piece(target, &answer);
        }
        return code;
}

static void show(const struct tool *tool, const struct dlock_answer *made, const char *server, const char *path)
{
        if (!tool->json) {
                (void)printf("%s: %" PRIu64 " bytes, up to entry %" PRIu64 " of the log at %s (%s)\n", path, made->total, made->index, server,
                             tool_age(made->leader_age_ms));
                return;
        }
        tool_put_json(JSON_OBJECT(JSON_TEXT("file", path), JSON_NUMBER("index", made->index),
                                  JSON_NUMBER("bytes", made->total), JSON_AGE("leader_age_ms", made->leader_age_ms),
                                  JSON_TEXT("server", server)));
}

static void warn_of_age(const struct dlock_answer *made)
{
        if (waiting_find_trouble(made))
                tool_warn("the node has no leader (%s), so the backup may lack all changes since then: see dlockctl status",
                          tool_age(made->leader_age_ms));
}

static int back_up(struct tool *tool, struct target *target)
{
        struct dlock_answer made;
        const char *server;
        int code;

        if (dlock_backup(tool->dlock, 0, 0, &made) < 0)
                return tool_call_failed(tool);
        code = tool_outcome(&made);
        if (code)
                return code;
        server = phrase("%s", made.server);
        code = take_pieces(tool, target, &made);
        if (code == EXIT_YES && !is_output(target->path)) {
                code = target_finish(target);
                if (code == EXIT_YES)
                        show(tool, &made, server, target->path);
        }
        if (code == EXIT_YES)
                warn_of_age(&made);
        return code;
}

static int command_backup(struct tool *tool, char **operands)
{
        const struct options *options = tool->options;
        struct target target = { .fd = -1 };
        int code;

        if (is_output(operands[0]) && tool->json)
                return tool_fail(EXIT_USAGE, "--json cannot be used with backup -: standard output is the backup");
        if (is_output(operands[0]) || *operands[0] == '/')
                tool_leave_directory();
        if (is_output(operands[0]))
                code = begin_output(&target, operands[0]);
        else
                code = target_begin(&target, operands[0], options->force ? TARGET_REPLACE : TARGET_NEW);
        if (code == EXIT_YES)
                code = back_up(tool, &target);
        target_end(&target);
        return code;
}

static const struct command_option option_table[] = {
        OPTION({ "force", VALUE_FLAG, VALUE_IN(struct options, force) }, .help = "replace FILE if it exists"),
};

const struct command backup_command = {
        COMMAND("backup", "FILE", 1, 1, "Copy the database of a node to a file", command_backup, .opens = true,
                .complete = { complete_files }, .timeout_ms = BACKUP_TIMEOUT_MS, .takes_dash = true, .has_paths = true),
        COMMAND_OPTIONS(option_table, struct options, 0),
        .about = "Copies the whole database of the node that answers, as of one moment. FILE is an\n"
                 "SQLite database that only you can read, and it appears when it is complete.\n"
                 "With - instead of FILE, the copy goes to standard output:\n"
                 "    dlockctl backup - | gzip >FILE\n"
                 "Only root and the user of the node can make a backup, on the node's host.\n"
                 "dlock-operations(7) shows how to make a new cluster from it.\n",
        .notes = "--json: file, index, bytes, leader_age_ms, server.\n",
};
