/* settings.h - reads and prints /etc/dlock/web.ini, which has three keys:
 *
 *     [web]
 *     allow_remote = health
 *     hosts = locks.example.org, alpha
 *     [metrics]
 *     locks = none */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>

#include "config/reader.h"

#define WEB_HOSTS_VARIABLE "DLOCK_WEB_HOSTS"
#define WEB_LIST_MAX 16
#define WEB_ITEM_BYTES 256

/* Other hosts may read nothing, only the answers for load balancers, or everything. */
enum web_remote { WEB_REMOTE_NO, WEB_REMOTE_HEALTH, WEB_REMOTE_YES };

struct web_list {
        char items[WEB_LIST_MAX][WEB_ITEM_BYTES];
        size_t count;
};

/* The defaults are all zero. */
struct web_settings {
        enum web_remote allow_remote;
        struct web_list hosts;    /* names of this host in the addresses that browsers use */
        struct web_list prefixes; /* of locks that have metrics of their own */
        bool are_hosts_from_variable;
};

/* Reads the file over the defaults. Only a file that is_required has to exist. 0; or -errno with "PATH:LINE: what is
 * wrong: expected ..." in error. */
int web_settings_load(struct web_settings *ret_settings, const char *path, bool is_required,
                      char error[READER_ERROR_BYTES]);
/* A container has variables instead of files. So WEB_HOSTS_VARIABLE replaces the key "hosts", unless it is unset or
 * empty. Returns 0, or -EINVAL with one line in error. */
int web_settings_read_variable(struct web_settings *settings, char error[READER_ERROR_BYTES]);
/* Prints them as an ini file. */
void web_settings_print(const struct web_settings *settings, FILE *file);
