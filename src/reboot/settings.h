/* settings.h - /etc/dlock/reboot.ini. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "window.h"

#define SETTINGS_ERROR_BYTES 512

struct settings {
        char lock[256]; /* lock */
        uint32_t hosts; /* hosts: how many may be down at a time */
        struct window window;
        uint64_t patience_ms; /* patience: a host that is away for longer stops the others */
};

/* A missing key or file gives the defaults. 0, or -errno with one line for people in error. */
int reboot_settings_load(const char *path, struct settings *ret_settings, char error[SETTINGS_ERROR_BYTES]);
