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

static void parse_line(struct saved_peers *saved, const char *line)
{
        struct address address;

        if (strcmp(line, BOOTSTRAP_NOW) == 0) {
                saved->had_bootstrap_now = true;
                return;
        }
        if (saved->members.count >= CONFIG_JOIN_MAX || !parse_peer(line, &address))
                return;

        saved->members.items[saved->members.count++] = address;
        if (!address_is_local(&address))
                saved->is_elsewhere = true;
}

void saved_peers_load(struct saved_peers *saved, const char *config_directory)
{
        char text[SAVED_PEERS_TEXT_BYTES], *rest = text;

        (void)snprintf(saved->directory, sizeof(saved->directory), "%s/" SAVED_PEERS_DIRECTORY, config_directory);
        _cleanup_fclose_ FILE *file = fopen(PATH_IN(saved->directory, SAVED_PEERS_FILE), "re");
        if (!file)
                return;

        const size_t size = fread(text, 1, sizeof(text) - 1, file);
        text[size] = '\0';
        memcpy(saved->write.text, text, size + 1);
        while (rest)
                parse_line(saved, strsep(&rest, "\n"));
}

/* --- the content --- */

enum whereabouts { ON_OTHER_HOSTS, ON_THIS_HOST };

/* Adds the addresses of other members, as far as the list has room. */
static void add_members(struct replica *replica, enum whereabouts where, struct config_addresses *list)
{
        const struct raft_configuration *members = replica_members(replica);

        for (size_t i = 0; i < members->count && list->count < CONFIG_JOIN_MAX; i++) {
                struct address *address = &list->items[list->count];
                uint64_t id = members->members[i].id;

                if (id == raft_id(replica_raft(replica)) || !parse_peer(replica_address(replica, id), address))
                        continue;
                const enum whereabouts found = address_is_local(address) ? ON_THIS_HOST : ON_OTHER_HOSTS;
                if (found == where)
                        list->count++;
        }
}

/* Suppose that this node later starts with an empty state directory. A saved member on another host keeps it from
 * creating a cluster, even if that member does not answer. A saved member on this host prevents that only if it
 * answers. The list has a limited size, so members on other hosts come first. */
static void list_members(struct replica *replica, struct config_addresses *list)
{
        add_members(replica, ON_OTHER_HOSTS, list);
        add_members(replica, ON_THIS_HOST, list);
}

/* Returns true if a failed write deserves a warning. */
static bool is_file_needed(const struct config_addresses *list, const struct config *config)
{
        const bool has_other_hosts = list->count > 0 && !address_is_local(&list->items[0]);
        /* With these settings, an empty node creates no cluster anyway. */
        const bool do_settings_protect = config->join.count > 0 && !config->bootstrap_now;

        return has_other_hosts && !do_settings_protect;
}

/* An empty list gives an empty text. */
static void format_file(const struct config_addresses *list, const struct config *config,
                        char text[SAVED_PEERS_TEXT_BYTES])
{
        char address[LIMIT_ADDRESS_BYTES + 16];

        text[0] = '\0';
        if (list->count == 0)
                return;
        text_add(text, SAVED_PEERS_TEXT_BYTES, HEAD);
        if (config->bootstrap_now)
                text_add(text, SAVED_PEERS_TEXT_BYTES, BOOTSTRAP_NOW "\n");
        for (size_t i = 0; i < list->count; i++)
                text_add(text, SAVED_PEERS_TEXT_BYTES, "%s\n", address_format(&list->items[i], address));
}

/* --- in the thread --- */

static int delete_file(const char *directory)
{
        if (unlink(PATH_IN(directory, SAVED_PEERS_FILE)) < 0 && errno != ENOENT)
                return -errno;
        return 0;
}

static int write_file(const char *directory, const char *text)
{
        if (mkdir(directory, 0755) < 0 && errno != EEXIST)
                return -errno;
        return file_replace(directory, SAVED_PEERS_FILE, text, strlen(text), 0644);
}

static void *run_writer(void *context)
{
        struct saved_peers_write *task = context;

        if (task->text[0] == '\0')
                task->result = delete_file(task->directory);
        else
                task->result = write_file(task->directory, task->text);
        return NULL;
}

/* --- in the event loop --- */

static void start_writer(struct saved_peers *saved, const char *text)
{
        saved->write.directory = saved->directory;
        memcpy(saved->write.text, text, strlen(text) + 1);
        if (pthread_create(&saved->writer, NULL, run_writer, &saved->write) == 0)
                saved->state = SAVED_PEERS_WRITING;
        else
                saved->state = SAVED_PEERS_STALE;
}

static void update_file(struct saved_peers *saved, const struct config *config, struct replica *replica)
{
        struct config_addresses list = { .count = 0 };
        char text[SAVED_PEERS_TEXT_BYTES];

        list_members(replica, &list);
        saved->is_needed = is_file_needed(&list, config);
        /* A new member knows no addresses until it has received the log. Keep the old file until then. But if this node
         * is the only member, the empty list is right, and the file is deleted. */
        if (list.count == 0 && replica_members(replica)->count != 1)
                return;

        format_file(&list, config, text);
        if (saved->state == SAVED_PEERS_STALE || strcmp(text, saved->write.text) != 0)
                start_writer(saved, text);
}

/* Takes the thread's result if it has ended. It does not wait. */
static void poll_writer(struct saved_peers *saved, uint64_t now)
{
        if (pthread_tryjoin_np(saved->writer, NULL) != 0)
                return;
        if (saved->write.result == 0) {
                saved->state = SAVED_PEERS_CURRENT;
                return;
        }

        saved->state = SAVED_PEERS_STALE;
        saved->next_check_ms = now + RETRY_WRITE_MS;
        if (!saved->is_needed || saved->has_warned)
                return;
        saved->has_warned = true;
        diag_warning(
                "cannot write to %s: %s; so that a lost disk makes no second cluster, name other members "
                "in [cluster] join, and set bootstrap = auto",
                saved->directory, strerror(-saved->write.result));
}

void saved_peers_tick(struct saved_peers *saved, const struct config *config, struct replica *replica, uint64_t now)
{
        /* The first file is written at once. Until it exists, a lost state directory could lead to a second cluster. */
        const bool is_urgent = saved->write.text[0] == '\0' && replica_members(replica)->count >= 2;

        if (now < saved->next_check_ms && !is_urgent)
                return;
        saved->next_check_ms = now + CHECK_INTERVAL_MS;
        if (saved->state == SAVED_PEERS_WRITING)
                poll_writer(saved, now);
        else
                update_file(saved, config, replica);
}

void saved_peers_done(struct saved_peers *saved)
{
        if (saved->state == SAVED_PEERS_WRITING)
                (void)pthread_join(saved->writer, NULL);
}
