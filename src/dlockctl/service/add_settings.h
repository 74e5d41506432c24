/* add_settings.h - composes the drop-ins in which "dlockctl service add" stores its options, such as:
 *
 *   [Service]
 *   Environment=CHECK_STANDBYS=yes
 *   Environment=PREFER=yes
 *
 * With --again, a text begins as the drop-in that exists. All results are phrases (base/phrase.h), which the caller
 * does not free. "" means that the unit needs no drop-in. */
#pragma once

#include "service.h"

/* For dlock-hold@, which holds the lock: --ttl. */
const char *add_compose_hold(uint32_t ttl_ms);
/* For dlock-check@, the supervisor: --check, --check-standbys, --grace and --prefer. The command of the check is in a
 * file of its own (check_file.h). It exits with a message if --grace would have no effect. */
const char *add_compose_supervisor(const struct service_options *options, const struct setup *setup);
/* For dlock-address@: --address. */
const char *add_compose_addresses(const struct service_options *options, const struct setup *setup);

/* Returns the --grace in a text of add_compose_supervisor() if that also has --prefer, and otherwise 0. */
uint64_t add_find_preferred_grace_ms(const char *supervisor_text);
