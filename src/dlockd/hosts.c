/* hosts.c - saves the IP addresses of the other members when this node stops, and loads them at the next start.
 *
 * After this node was stopped on purpose, the other members normally do not dial it. When it starts again, it must
 * therefore dial one of them. With the saved addresses, it can dial even if no name server answers. Each line of the
 * file has a member's id and its IP address. */
#include <inttypes.h>
#include <stdio.h>

#include "base/cleanup.h"
#include "base/os/file.h"
#include "base/path.h"
#include "dlockd/daemon.h"
#include "format/line.h"

#define FILE_NAME "hosts"

/* The file is written only at exit, because the event loop must not wait for the disk. If the write fails, the old file
 * stays. */
void daemon_save_hosts(const struct daemon *daemon)
{
        const struct raft_configuration *members = raft_configuration(replica_raft(daemon->replica));
        _cleanup_(bytes_done) struct bytes lines = {};

        for (size_t i = 0; i < members->count; i++) {
                const char *host = peer_hub_host(daemon->hub, members->members[i].id);

                if (*host)
                        line_printf(&lines, "%" PRIu64 " %s\n", members->members[i].id, host);
        }
        (void)file_replace(daemon->config.directory, FILE_NAME, lines.data, lines.size, 0600);
}

void daemon_load_hosts(struct daemon *daemon)
{
        _cleanup_fclose_ FILE *file = fopen(PATH_IN(daemon->config.directory, FILE_NAME), "re");
        struct address address = { .kind = ADDRESS_TCP };
        char number[24];
        uint64_t node;

        while (file && fscanf(file, "%23s %63s", number, address.host) == 2)
                if (parse_u64(number, &node) && address_is_numeric(&address))
                        peer_hub_set_host(daemon->hub, node, address.host);
}
