/* added_options.h - reads back the options that "dlockctl service add" was given on this host.
 *
 * add_settings.c has stored them in drop-ins. What an administrator has set in other drop-ins is not among them.
 * All strings are phrases, which nobody frees (base/phrase.h). */
#pragma once

#include "service.h"

struct added_options {
        bool has_check;
        const char *check; /* NULL without a check, and for every user but root: it may have a password */
        bool check_standbys, prefer;
        uint32_t grace_ms; /* 0: not given */
        uint32_t ttl_ms;   /* the default, if it was not given */
        const char *addresses[SERVICE_ADDRESSES_MAX];
        size_t address_count;
};

/* Returns false if the service was not added on this host. A file that cannot be read ends the command. */
bool added_options_read(const char *service, struct added_options *ret_options);

/* Returns those that differ from the defaults, each with a space before it: " --address 10.0.0.100 --ttl 30s". */
const char *added_options_format(const struct added_options *options, const char *quote(const char *word));
/* Returns a new object. */
struct json_object *added_options_json(const struct added_options *options);
