/* settings.h - /etc/dlock/reboot.ini. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#define SETTINGS_ERROR_BYTES 512

struct settings {
        char lock[256]; /* lock */
        uint32_t hosts; /* hosts: how many may be down at a time */
        bool has_window;
        /* window: minutes of the day, local time. The end may be before the begin, which means the next day */
        unsigned window_begin, window_end;
        uint64_t patience_ms; /* patience: a host that is away for longer stops the others */
};

/* A missing key or file gives the defaults. 0, or -errno with one line for people in error. */
int reboot_settings_load(const char *path, struct settings *ret_settings, char error[SETTINGS_ERROR_BYTES]);
/* Whether a reboot may begin at this minute of the day. */
bool reboot_window_is_open(const struct settings *settings, unsigned minute);
