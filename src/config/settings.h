/* settings.h - the texts of the ini files, key by key, with their lines.
 *
 * For messages about keys that contradict each other, for the systemd generator,
 * which needs texts with %i, and for tests that read from memory. */
#pragma once

#include "config/config.h"
#include "config/keys.h"
#include "config/reader.h"

#define CONFIG_PATH_BYTES 4096

struct config_setting {
        char text[READER_TEXT_BYTES_MAX + 1];        /* as written: %i stays */
        unsigned file;                               /* of settings.paths */
        unsigned line;                               /* 0: the default */
};

/* In the order of config_keys. */
struct config_settings {
        struct config_setting items[CONFIG_KEYS_MAX];
        char paths[2][CONFIG_PATH_BYTES];
        size_t files;                                /* read so far */
};

/* Like config_load, and returns the texts too. shared_only: without follower-N.ini. */
int config_settings_load(const char *directory, enum config_role role, unsigned instance, bool shared_only, struct config_settings *ret_settings,
                         struct config *ret_config, char error[512]);

/* Like config_load, as if the node's own file, leader.ini or follower-N.ini, had this text. instance 0: the leader. */
int config_settings_try(const char *directory, unsigned instance, const char *own_path, char *own_text,
                        struct config *ret_config, char error[512]);

/* Like config_settings_load, from one open file. */
int config_settings_load_stream(FILE *file, const char *path, enum config_role role, unsigned instance, struct config_settings *ret_settings,
                                struct config *ret_config, char error[512]);
