/* host.c - goes through the settings of this host's nodes, and reads the hash of each node's key. */
#include "config/host.h"

#include "config/config.h"

bool host_next_key(const char *config_directory, unsigned *number, char ret_key[DIGEST_TEXT_BYTES])
{
        struct config config;
        char error[ERROR_BYTES];

        for (; *number <= CONFIG_INSTANCE_MAX; (*number)++) {
                enum config_role role = *number == 0 ? CONFIG_LEADER : CONFIG_FOLLOWER;

                if (config_load(config_directory, role, *number, &config, error) >= 0 &&
                    host_read_key(config.directory, ret_key))
                        return true;
        }
        return false;
}
