/* kinds.h - the kinds of values that only the keys of a node have. */
#pragma once

#include "config/keys.h"

/* SQLite accepts file names of up to 512 bytes, and appends suffixes to that of the database. */
#define CONFIG_DIRECTORY_BYTES_MAX 480

extern const struct config_kind config_kind_name;
extern const struct config_kind config_kind_directory;
extern const struct config_kind config_kind_addresses;      /* struct config_addresses; "none" */
extern const struct config_kind config_kind_address;        /* struct address */
extern const struct config_kind config_kind_advertise;      /* advertise and has_advertise; "none" */
extern const struct config_kind config_kind_insecure;       /* allow_insecure and allow_insecure_clients */

/* Shows the wrong part of a value, and the reason if the accepted values do not make it clear. Returns false. */
bool config_refuse(char wrong[CONFIG_WRONG_BYTES], const char *part, const char *why);
