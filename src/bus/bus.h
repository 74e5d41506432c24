/* bus.h - a D-Bus connection to systemd, opened with a deadline. */
#pragma once

#include <stdbool.h>
#include <stdint.h>
#include <systemd/sd-bus.h>
#include <systemd/sd-login.h>

#define BUS_SYSTEMD "org.freedesktop.systemd1"

/* The functions of libsystemd that are called through the struct below. bus_open loads the library at run time, because
 * most commands of dlockctl do not need the library. Loading it would take longer than the whole work of such a
 * command. */
/* clang-format off */
#define LIBSYSTEMD(DO) \
        DO(sd_bus_call) DO(sd_bus_call_async) DO(sd_bus_close_unref) DO(sd_bus_get_fd) \
        DO(sd_bus_message_get_errno) DO(sd_bus_message_ref) DO(sd_bus_slot_unref) \
        DO(sd_bus_is_open) DO(sd_bus_is_ready) DO(sd_bus_match_signal_async) DO(sd_bus_message_append) \
        DO(sd_bus_message_close_container) DO(sd_bus_message_enter_container) \
        DO(sd_bus_message_new_method_call) DO(sd_bus_message_open_container) DO(sd_bus_message_peek_type) \
        DO(sd_bus_message_exit_container) DO(sd_bus_message_read) DO(sd_bus_message_skip) \
        DO(sd_bus_message_unref) DO(sd_bus_open_system) DO(sd_bus_open_user) DO(sd_bus_path_encode) \
        DO(sd_bus_process) DO(sd_bus_wait) DO(sd_pid_get_slice) DO(sd_pid_get_user_slice) \
        DO(sd_bus_new) DO(sd_bus_set_address) DO(sd_bus_start) DO(sd_bus_error_free)
/* clang-format on */

struct libsystemd {
#define DECLARE(name) __typeof__(name) *name;
        LIBSYSTEMD(DECLARE)
#undef DECLARE
};

/* The pointers are NULL until bus_open has loaded the library. */
extern struct libsystemd libsystemd;

/* Loads the library ahead of bus_open, so that memory_lock finds it. Returns 0 or -errno. */
int bus_load(void);
uint64_t bus_now_us(void); /* CLOCK_MONOTONIC */
/* Connects to the system bus. If of_user is true, it connects to the calling user's bus instead, as "systemctl --user"
 * does. It gives up when bus_now_us() reaches end_us. Returns 0 or -errno. */
#define BUS_NO_WAIT 0 /* as end_us, for a caller that makes only asynchronous calls */
int bus_open(bool of_user, uint64_t end_us, sd_bus **ret_bus);
/* The same for systemd's own socket, which systemctl uses too. It admits only root, and needs no system bus. */
int bus_open_direct(uint64_t end_us, sd_bus **ret_bus);
