/* settings.h - what /etc/dlock/web.ini says. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>

#include "config/reader.h"

#define WEB_HOSTS_MAX 16
#define WEB_PREFIXES_MAX 16

/* Other hosts may read nothing, only the answers for load balancers, or everything. */
enum web_remote { WEB_REMOTE_NO, WEB_REMOTE_HEALTH, WEB_REMOTE_YES };

struct web_settings {
        enum web_remote allow_remote;
        char hosts[WEB_HOSTS_MAX][256]; /* names of this host in the addresses that browsers use */
        size_t host_count;
        char prefixes[WEB_PREFIXES_MAX][256]; /* of locks that have metrics of their own */
        size_t prefix_count;
};

/* Reads the file over the defaults. Only a file that is_required has to exist. 0; or -errno with "PATH:LINE: what is
 * wrong: expected ..." in error. */
int web_settings_load(struct web_settings *ret_settings, const char *path, bool is_required,
                      char error[READER_ERROR_BYTES]);
/* Prints them as an ini file. */
void web_settings_print(const struct web_settings *settings, FILE *file);
