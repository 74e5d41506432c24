/* saved_peers.c - reads and writes the file with the addresses of the other members. saved_peers.h says why it exists.
 *
 * After a comment, the file has one address on each line. It also has the line "bootstrap = now" if the node had that
 * setting when it wrote the file. */
#include "dlockd/join/saved_peers.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/diag.h"
#include "base/os/file.h"
#include "base/path.h"
#include "base/text.h"

#define CHECK_INTERVAL_MS 100
#define RETRY_WRITE_MS 5000

#define HEAD                                                                                           \
        "# dlock-leader keeps the addresses of other members here. If it loses its state directory,\n" \
        "# this file keeps it from creating a second cluster. See dlockd(8).\n"
#define BOOTSTRAP_NOW "bootstrap = now"

static bool parse_peer(const char *text, struct address *ret_address)
{
        return text && address_parse(text, 0, ret_address) && ret_address->kind == ADDRESS_TCP &&
               address_is_plain(ret_address);
}

void saved_peers_load(struct saved_peers *saved, const char *config_directory)
{
        char text[SAVED_PEERS_TEXT_BYTES], *rest = text;
        struct address address;

        (void)snprintf(saved->directory, sizeof(saved->directory), "%s/" SAVED_PEERS_DIRECTORY, config_directory);
        _cleanup_fclose_ FILE *file = fopen(PATH_IN(saved->directory, SAVED_PEERS_FILE), "re");
        if (!file)
                return;
        saved->text[fread(saved->text, 1, sizeof(saved->text) - 1, file)] = 0;
        memcpy(text, saved->text, sizeof(text));
        for (const char *line; (line = strsep(&rest, "\n"));) {
                if (strcmp(line, BOOTSTRAP_NOW) == 0) {
                        saved->had_bootstrap_now = true;
                } else if (saved->members.count < CONFIG_JOIN_MAX && parse_peer(line, &address)) {
                        saved->members.items[saved->members.count++] = address;
                        saved->is_elsewhere = saved->is_elsewhere || !address_is_local(&address);
                }
        }
}

/* --- writing --- */

/* Adds the addresses of other members to the list: those on this host if are_local is true, and otherwise the rest. */
static void add_members(struct replica *replica, bool are_local, struct config_addresses *list)
{
        const struct raft_configuration *members = replica_members(replica);

        for (size_t i = 0; i < members->count && list->count < CONFIG_JOIN_MAX; i++) {
                struct address *address = &list->items[list->count];
                uint64_t id = members->members[i].id;

                if (id != raft_id(replica_raft(replica)) && parse_peer(replica_address(replica, id), address) &&
                    address_is_local(address) == are_local)
                        list->count++;
        }
}

/* Builds the content of the file. An empty list gives an empty text, for which write_file deletes the file. */
static void format_file(const struct config_addresses *list, bool bootstrap_now, char text[SAVED_PEERS_TEXT_BYTES])
{
        char address[LIMIT_ADDRESS_BYTES + 16];

        *text = 0;
        if (list->count > 0)
                text_add(text, SAVED_PEERS_TEXT_BYTES, "%s", bootstrap_now ? HEAD BOOTSTRAP_NOW "\n" : HEAD);
        for (size_t i = 0; i < list->count; i++)
                text_add(text, SAVED_PEERS_TEXT_BYTES, "%s\n", address_format(&list->items[i], address));
}

static void *write_file(void *context)
{
        struct saved_peers *saved = context;

        if (!saved->text[0])
                saved->error = unlink(PATH_IN(saved->directory, SAVED_PEERS_FILE)) < 0 && errno != ENOENT ? -errno : 0;
        else if (mkdir(saved->directory, 0755) < 0 && errno != EEXIST)
                saved->error = -errno;
        else
                saved->error = file_replace(saved->directory, SAVED_PEERS_FILE, saved->text, strlen(saved->text), 0644);
        return NULL;
}

/* Builds the content that the file should have now. If the file has another content, or the last write failed, it
 * starts a thread that writes the file. */
static void start_writer(struct saved_peers *saved, const struct config *config, struct replica *replica)
{
        struct config_addresses list = { .count = 0 };
        char text[SAVED_PEERS_TEXT_BYTES];

        /* Suppose that this node later starts with an empty state directory. A saved member on another host keeps it
         * from creating a cluster, even if that member does not answer. A saved member on this host prevents that only
         * if it answers. The list has a limited size, so members on other hosts come first. */
        add_members(replica, false, &list);
        /* is_needed decides whether a failed write deserves a warning. It does only if there are members on other
         * hosts, which are all that the list has so far. Even then the settings may do the file's job: an empty node
         * creates no cluster if [cluster] join has addresses and "bootstrap = now" is not set
         * (daemon_may_bootstrap). */
        saved->is_needed = list.count > 0 && (config->bootstrap_now || config->join.count == 0);
        add_members(replica, true, &list);
        /* A new member knows no addresses until it has received the log. Keep the old file until then. But if this node
         * is the only member, the empty list is right, and the file is deleted. */
        if (list.count == 0 && replica_members(replica)->count != 1)
                return;
        format_file(&list, config->bootstrap_now, text);
        if (saved->error == 0 && strcmp(text, saved->text) == 0)
                return;
        memcpy(saved->text, text, strlen(text) + 1);
        /* The thread overwrites this error with its result. If the thread cannot start, the error stays, and the next
         * check tries again. */
        saved->error = -EAGAIN;
        saved->is_writing = pthread_create(&saved->writer, NULL, write_file, saved) == 0;
}

void saved_peers_tick(struct saved_peers *saved, const struct config *config, struct replica *replica, uint64_t now)
{
        /* The first file is written at once. Until it exists, a lost state directory could lead to a second cluster. */
        bool is_urgent = !saved->text[0] && replica_members(replica)->count >= 2;

        if (now < saved->next && !is_urgent)
                return;
        saved->next = now + CHECK_INTERVAL_MS;
        if (!saved->is_writing) {
                start_writer(saved, config, replica);
                return;
        }
        /* See whether the thread has ended, without waiting for it. The rest of this function handles a failed
         * write. */
        saved->is_writing = pthread_tryjoin_np(saved->writer, NULL) != 0;
        if (saved->is_writing || saved->error == 0)
                return;
        saved->next = now + RETRY_WRITE_MS;
        if (saved->is_needed && !saved->has_warned)
                diag_warning(
                        "cannot write to %s: %s; so that a lost disk makes no second cluster, name other members "
                        "in [cluster] join, and set bootstrap = auto",
                        saved->directory, strerror(-saved->error));
        saved->has_warned = saved->has_warned || saved->is_needed;
}

void saved_peers_done(struct saved_peers *saved)
{
        if (saved->is_writing)
                (void)pthread_join(saved->writer, NULL);
}
