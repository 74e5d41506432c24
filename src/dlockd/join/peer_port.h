/* peer_port.h - finds out whether the address at which a new node would listen for other nodes is in use. */
#pragma once

#include "config/settings.h"

/* Returns true if these settings make a node listen for other nodes at this address. A wildcard such as 0.0.0.0 matches
 * every address with the same port. */
bool peer_port_is_configured(const struct config *config, const struct address *address);
/* Returns true if some process already listens at this address. The buffer "problem" then gets a message with advice.
 * If a node of this host has the address in its settings, *ret_config gets those settings. Otherwise the name in
 * ret_config is empty. */
bool peer_port_is_taken(const char *config_directory, const struct address *address, struct config *ret_config,
                        char problem[ERROR_BYTES]);
