#include "config/host.h"

#include "config/config.h"

bool host_next_key(const char *config_directory, unsigned *number, char ret_key[DIGEST_TEXT_BYTES])
{
        struct config config;
        char error[ERROR_BYTES];

        for (; *number <= CONFIG_INSTANCE_MAX; (*number)++)
                if (config_load(config_directory, *number == 0 ? CONFIG_LEADER : CONFIG_FOLLOWER, *number, &config,
                                error) >= 0 &&
                    host_read_key(config.directory, ret_key))
                        return true;
        return false;
}
