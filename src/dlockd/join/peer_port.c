/* peer_port.c - tries to bind an address, and finds the node of this host that has it. */
#include "dlockd/join/peer_port.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "dlockd/join/neighbour.h"
#include "net/listen.h"

bool peer_port_is_configured(const struct config *config, const struct address *address)
{
        return config->peers.port == address->port &&
               (address_is_any(&config->peers) || strcmp(config->peers.host, address->host) == 0);
}

/* Finds the node of this host whose settings make it listen for other nodes at this address. It tries dlock-leader, and
 * each follower that has an ini file of its own. Returns false if none matches. */
static bool find_config(const char *config_directory, const struct address *address, struct config *ret_config)
{
        char ini[CONFIG_PATH_BYTES], error[ERROR_BYTES];

        for (unsigned number = 0; number <= CONFIG_INSTANCE_MAX; number++) {
                (void)snprintf(ini, sizeof(ini), "%s/follower-%u.ini", config_directory, number);
                if (number > 0 && access(ini, F_OK) < 0)
                        continue;
                const enum config_role role = number == 0 ? CONFIG_LEADER : CONFIG_FOLLOWER;
                if (config_load(config_directory, role, number, ret_config, error) < 0)
                        continue;
                if (peer_port_is_configured(ret_config, address))
                        return true;
        }
        return false;
}

bool peer_port_is_taken(const char *config_directory, const struct address *address, struct config *ret_config,
                        char problem[ERROR_BYTES])
{
        char text[LIMIT_ADDRESS_BYTES + 16], command[DAEMON_REOPEN_BYTES];
        struct listen_sockets sockets = { 0 };
        int r = listen_bind(address, &sockets);

        listen_close(&sockets);
        if (r != -EADDRINUSE)
                return false;
        if (find_config(config_directory, address, ret_config)) {
                (void)snprintf(problem, ERROR_BYTES,
                               "%.64s of this host already listens on %.100s; "
                               "run \"%.160s\", or set another [listen] peers in its file in %.60s",
                               ret_config->name, address_format(address, text),
                               neighbour_end_command(ret_config, command), config_directory);
        } else {
                ret_config->name[0] = 0;
                (void)snprintf(problem, ERROR_BYTES,
                               "another process of this host already listens on %.200s; \"ss -ltnp\" names it",
                               address_format(address, text));
        }
        return true;
}
