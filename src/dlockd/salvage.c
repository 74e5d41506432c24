#include "dlockd/salvage.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

#include "base/diag.h"
#include "dlockd/daemon.h"
#include "dlockd/join/copy_check.h"
#include "store/backup.h"

/* The damaged file stays as it is, unless the node can start from the copy. */
static int replace_database(struct daemon *daemon, struct store_content *ret_content, char error[512])
{
        const struct config *config = &daemon->config;
        int r = store_salvage_open(config->directory, config->name, daemon_describe, false, &daemon->store, error);
        char ignored[512];

        if (r < 0)
                return r;
        if (daemon_take_key(daemon) < 0 || daemon_load_store(daemon, ret_content, error) < 0) {
                (void)store_restore_close(TAKE_POINTER(daemon->store), false, ignored);
                return -EBADMSG;
        }
        copy_check_pass_on_trust(config->directory);
        return store_restore_close(TAKE_POINTER(daemon->store), true, error);
}

int salvage_database(struct daemon *daemon, char error[512])
{
        static bool has_tried;
        const struct config *config = &daemon->config;
        struct store_content content;
        char why[512];
        int r;

        daemon->store = store_close(daemon->store);
        if (has_tried)
                return -EBADMSG;
        has_tried = true;
        r = replace_database(daemon, &content, why);
        if (r < 0 && r != -EBADMSG)
                diag_warning("%s", why);
        if (r < 0)
                return -EBADMSG;
        diag_warning(
                "%s/dlock.db was damaged, and this node has copied its sound parts to a new file; "
                "its history now begins at entry %" PRIu64 ", and no lock is lost: check the disk",
                config->directory, content.log_first);
        return store_open(config->directory, config->name, daemon_describe, &daemon->store, error);
}
