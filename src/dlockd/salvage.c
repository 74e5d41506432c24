/* salvage.c - replaces a database whose history is damaged by a copy of its sound rows, and reports that. See
 * salvage.h. */
#include "dlockd/salvage.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/diag.h"
#include "base/os/retire_state.h"
#include "dlockd/daemon.h"
#include "dlockd/join/copy_check.h"
#include "replica/damage.h"
#include "store/backup.h"
#include "trouble/report.h"

#define KEY_BYTES (sizeof("database-of-") + LIMIT_NODE_NAME_BYTES)

/* Writes the key that identifies this node's problem among the troubles of its host. */
static const char *make_key(const struct daemon *daemon, char key[KEY_BYTES])
{
        (void)snprintf(key, KEY_BYTES, "database-of-%s", daemon->config.name);
        return key;
}

void salvage_ask_for_restart(struct daemon *daemon)
{
        char key[KEY_BYTES], unit[DAEMON_UNIT_BYTES], command[TROUBLE_COMMAND_BYTES];
        const struct trouble_report report = {
                .key = make_key(daemon, key),
                .command = trouble_command("systemctl restart", daemon_unit(&daemon->config, "", unit), command),
        };

        daemon->salvage.shown_until_ms = 0; /* this report has the same key, and must not expire */
        trouble_report(report, "the database of %s has damaged history, which a restart drops: check the disk",
                       daemon->config.name);
}

static void report_lost_history(struct daemon *daemon)
{
        char key[KEY_BYTES];
        const struct trouble_report report = { .key = make_key(daemon, key), .command = "journalctl -k -p warning" };

        daemon->salvage.shown_until_ms = daemon->now + LIMIT_REPAIR_SHOWN_MS;
        trouble_report(report, "the database of %s was damaged, and has lost history, but no lock: check the disk",
                       daemon->config.name);
}

static const char *make_rows_key(const struct daemon *daemon, char key[KEY_BYTES])
{
        (void)snprintf(key, KEY_BYTES, "map-of-%s", daemon->config.name);
        return key;
}

static void end_problem_of_rows(struct daemon *daemon)
{
        char key[KEY_BYTES];

        daemon->salvage.has_bad_rows = false;
        trouble_end(make_rows_key(daemon, key));
}

void salvage_note_bad_rows(struct daemon *daemon)
{
        char key[KEY_BYTES];
        const struct trouble_report report = { .key = make_rows_key(daemon, key),
                                               .command = "man dlock-troubleshooting" };

        /* A node that waits for its repair has a problem of another kind. */
        replica_distrust_disk(daemon->replica);
        if (replica_damage(daemon->replica) != DAMAGE_NONE) {
                end_problem_of_rows(daemon);
                return;
        }
        daemon->salvage.has_bad_rows = true;
        trouble_report(report, "the database of %s is damaged, so it makes no backup, and would not start again",
                       daemon->config.name);
}

void salvage_note_sound_rows(struct daemon *daemon)
{
        end_problem_of_rows(daemon);
}

void salvage_tick(struct daemon *daemon)
{
        char key[KEY_BYTES];

        /* Another node may have got a vote meanwhile. */
        if (daemon->salvage.has_bad_rows)
                salvage_note_bad_rows(daemon);
        if (daemon->salvage.shown_until_ms == 0 || daemon->now < daemon->salvage.shown_until_ms)
                return;
        daemon->salvage.shown_until_ms = 0;
        trouble_end(make_key(daemon, key));
}

static void discard_copy(struct daemon *daemon)
{
        char ignored[ERROR_BYTES];

        (void)store_restore_close(TAKE_POINTER(daemon->store), /* in_place= */ false, ignored);
}

/* Copies the sound rows to a new file, and tries to load that file. Only if it loads does it replace the damaged file.
 * The parameter "kept" is the path under which the damaged file is then kept. */
static int replace_database(struct daemon *daemon, struct store_content *ret_content, const char *kept,
                            char error[ERROR_BYTES])
{
        const struct config *config = &daemon->config;
        int r = store_salvage_open(config->directory, config->name, &daemon_kinds, /* rescues= */ false, &daemon->store,
                                   error);

        if (r < 0)
                return r;
        if (daemon_take_key(daemon) < 0 || daemon_load_store(daemon, ret_content, error) < 0)
                r = -EBADMSG;
        else
                r = store_keep_copy(daemon->store, basename(kept), error);
        if (r < 0) {
                discard_copy(daemon);
                return r;
        }
        /* copy_check_start must not take the new file for a copy that a person has put back (join/copy_check.h). */
        copy_check_pass_on_trust(config->directory);
        return store_restore_close(TAKE_POINTER(daemon->store), /* in_place= */ true, error);
}

int salvage_database(struct daemon *daemon, char error[ERROR_BYTES])
{
        const struct config *config = &daemon->config;
        struct store_content content;
        char salvage_error[ERROR_BYTES], kept[RETIRE_STATE_PATH_BYTES];

        daemon->store = store_close(daemon->store);
        /* If the salvage fails, the node waits for a person to repair the database. Meanwhile it tries to open the
         * database again and again, and calls this function after each failure. Only the first call makes a copy. */
        if (daemon->salvage.has_tried)
                return -EBADMSG;
        daemon->salvage.has_tried = true;
        retire_state_name(config->directory, "/", "dlock.db.damaged", kept);
        const int r = replace_database(daemon, &content, kept, salvage_error);
        /* If the salvage has failed, the caller should report the original damage. So it always gets -EBADMSG, and the
         * buffer "error" still has the message that the caller passed in. Any other reason for the failure, such as a
         * full disk, would be lost that way, and is therefore logged here. */
        if (r < 0 && r != -EBADMSG)
                diag_warning("%s", salvage_error);
        if (r < 0)
                return -EBADMSG;
        diag_warning(
                "%s/dlock.db was damaged, and this node has copied its sound parts to a new file; "
                "its history now begins at entry %" PRIu64
                ", and no lock is lost: check the disk; the old file is kept as %s",
                config->directory, content.log_first, basename(kept));
        report_lost_history(daemon);
        return store_open(config->directory, config->name, &daemon_kinds, &daemon->store, error);
}
