#include "dlockd/join/former.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/diag.h"
#include "base/file.h"

#define LOOK_MS 100
#define AGAIN_MS 5000

#define HEAD "# dlock-leader keeps the addresses of other members here. If it loses its state directory,\n" \
             "# this file keeps it from creating a second cluster. See dlockd(8).\n"
#define BOOTSTRAP_NOW "bootstrap = now"

static bool parse(const char *text, struct address *ret_address)
{
        return text && address_parse(text, 0, ret_address) && ret_address->kind == ADDRESS_TCP &&
               address_is_plain(ret_address);
}

static void path_of(const struct former *former, char path[sizeof(former->directory) + 16])
{
        (void)snprintf(path, sizeof(former->directory) + 16, "%s/" FORMER_FILE, former->directory);
}

void former_load(struct former *former, const char *config_directory)
{
        char path[sizeof(former->directory) + 16], text[FORMER_TEXT_BYTES], *rest = text;
        _cleanup_fclose_ FILE *file = NULL;
        struct address address;

        (void)snprintf(former->directory, sizeof(former->directory), "%s/" FORMER_DIRECTORY, config_directory);
        path_of(former, path);
        file = fopen(path, "re");
        if (!file)
                return;
        former->text[fread(former->text, 1, sizeof(former->text) - 1, file)] = 0;
        memcpy(text, former->text, sizeof(text));
        for (const char *line; (line = strsep(&rest, "\n"));) {
                if (strcmp(line, BOOTSTRAP_NOW) == 0) {
                        former->had_bootstrap_now = true;
                } else if (former->members.count < CONFIG_JOIN_MAX && parse(line, &address)) {
                        former->members.items[former->members.count++] = address;
                        former->is_elsewhere = former->is_elsewhere || !address_is_local(&address);
                }
        }
}

/* --- writing --- */

/* Adds the other members on this host, or those on other hosts. */
static void add_members(struct replica *replica, bool are_local, struct config_addresses *list)
{
        const struct raft_configuration *members = replica_members(replica);

        for (size_t i = 0; i < members->count && list->count < CONFIG_JOIN_MAX; i++) {
                struct address *address = &list->items[list->count];
                uint64_t id = members->members[i].id;

                if (id != raft_id(replica_raft(replica)) && parse(replica_address(replica, id), address) &&
                    address_is_local(address) == are_local)
                        list->count++;
        }
}

static void format(const struct config_addresses *list, bool bootstrap_now, char text[FORMER_TEXT_BYTES])
{
        char *end = text;

        *end = 0;
        if (list->count > 0)
                end = stpcpy(end, bootstrap_now ? HEAD BOOTSTRAP_NOW "\n" : HEAD);
        for (size_t i = 0; i < list->count; i++)
                end = stpcpy(strchr(address_format(&list->items[i], end), 0), "\n");
}

static void *write_file(void *context)
{
        struct former *former = context;
        char path[sizeof(former->directory) + 16];

        path_of(former, path);
        if (!former->text[0])
                former->error = unlink(path) < 0 && errno != ENOENT ? -errno : 0;
        else if (mkdir(former->directory, 0755) < 0 && errno != EEXIST)
                former->error = -errno;
        else
                former->error = file_replace(former->directory, FORMER_FILE, former->text, strlen(former->text), 0644);
        return NULL;
}

static void start_writer(struct former *former, const struct config *config, struct replica *replica)
{
        struct config_addresses list = { .count = 0 };
        char text[FORMER_TEXT_BYTES];

        add_members(replica, false, &list);
        former->is_needed = list.count > 0 && (config->bootstrap_now || config->join.count == 0);
        add_members(replica, true, &list);
        /* A new member learns the addresses of the others from the log. */
        if (list.count == 0 && replica_members(replica)->count != 1)
                return;
        format(&list, config->bootstrap_now, text);
        if (former->error == 0 && strcmp(text, former->text) == 0)
                return;
        memcpy(former->text, text, strlen(text) + 1);
        former->error = -EAGAIN;
        former->is_writing = pthread_create(&former->writer, NULL, write_file, former) == 0;
}

void former_tick(struct former *former, const struct config *config, struct replica *replica, uint64_t now)
{
        /* The first other member is noted at once. */
        if (now < former->next && (former->text[0] || replica_members(replica)->count < 2))
                return;
        former->next = now + LOOK_MS;
        if (!former->is_writing) {
                start_writer(former, config, replica);
                return;
        }
        former->is_writing = pthread_tryjoin_np(former->writer, NULL) != 0;
        if (former->is_writing || former->error == 0)
                return;
        former->next = now + AGAIN_MS;
        if (former->is_needed && !former->has_warned)
                diag_warning("cannot write to %s: %s; so that a lost disk makes no second cluster, name other members "
                             "in [cluster] join, and set bootstrap = auto",
                             former->directory, strerror(-former->error));
        former->has_warned = former->has_warned || former->is_needed;
}

void former_done(struct former *former)
{
        if (former->is_writing)
                (void)pthread_join(former->writer, NULL);
}
