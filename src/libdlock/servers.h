/* servers.h - which servers there are to ask, from text, file and directory. */
#pragma once

#include <stdbool.h>
#include <stddef.h>

#include "base/parse.h"

#define SERVERS_DIRECTORY "/run/dlock"
#define SERVERS_INI_PATH "/etc/dlock/client.ini"
#define SERVERS_MAX 512
#define SERVERS_ERROR_BYTES 512
#define SERVERS_ADVICE_BYTES 208
#define SERVERS_STATE_DIRECTORY "/var/lib/dlock"

/* What was asked for: addresses, and "local" for the sockets of this host. */
struct servers {
        struct address *wanted;              /* kind UNIX with an empty host: local */
        size_t wanted_count;
        struct address *found;               /* local replaced by what is there */
        size_t found_count, found_capacity;
        const char *directory;               /* where local sockets are */
        const char *state_directory;         /* where local nodes have their databases */
        const char *node_settings;           /* exists if the node is installed */
        const char *systemd_directory;       /* exists if systemd runs */
};

/* "ADDR[,ADDR...]". 0; -EINVAL with one line in error; -ENOMEM. */
int servers_set(struct servers *servers, const char *text, char error[SERVERS_ERROR_BYTES]);
/* "servers" of an ini file, once or in several lines; local when there is no such file or key. 0; -EINVAL, or the -errno of the file. */
int servers_load(struct servers *servers, const char *path, char error[SERVERS_ERROR_BYTES]);
/* Fills found, looking for local sockets again. 0 or -ENOMEM. */
int servers_find(struct servers *servers);
/* Its name is one that the sockets of nodes have by default. */
bool servers_is_usual_socket(const char *path);
/* For a socket that is not there: says how a node of this host is started. */
void servers_advise(const struct servers *servers, char advice[SERVERS_ADVICE_BYTES]);
void servers_done(struct servers *servers);
