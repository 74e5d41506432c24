#include "bus.h"

#include <assert.h>
#include <dlfcn.h>
#include <errno.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/os/clock.h"

struct libsystemd libsystemd;

/* Fills the struct libsystemd, unless an earlier call has done so. The array "names" and the struct are both made from
 * the list LIBSYSTEMD, so they have the same order. Returns -ELIBACC if the library or a function is missing. */
int bus_load(void)
{
#define NAME(name) #name,
        static const char *const names[] = { LIBSYSTEMD(NAME) };
#undef NAME
        void *functions[ARRAY_SIZE(names)], *library;

        if (libsystemd.sd_bus_call)
                return 0;
        library = dlopen("libsystemd.so.0", RTLD_NOW);
        for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
                functions[i] = library ? dlsym(library, names[i]) : NULL;
                if (!functions[i])
                        return -ELIBACC;
        }
        static_assert(sizeof(functions) == sizeof(libsystemd), "one pointer for each name");
        (void)memcpy(&libsystemd, functions, sizeof(functions));
        return 0;
}

uint64_t bus_now_us(void)
{
        return clock_monotonic_ns() / 1000;
}

/* Waits until the other side has accepted the connection, unless its start has failed with the error r. Otherwise the
 * first sd_bus_call() would do this waiting, and would ignore its timeout meanwhile. A failure frees the connection. */
static int finish_opening(sd_bus *bus, int r, uint64_t end_us, sd_bus **ret_bus)
{
        while (r >= 0 && end_us != BUS_NO_WAIT && (r = libsystemd.sd_bus_is_ready(bus)) == 0) {
                uint64_t now = bus_now_us();

                if (now >= end_us)
                        r = -ETIMEDOUT;
                else if ((r = libsystemd.sd_bus_process(bus, NULL)) == 0)
                        r = libsystemd.sd_bus_wait(bus, end_us - now);
        }
        if (r < 0) {
                (void)libsystemd.sd_bus_close_unref(bus);
                return r;
        }
        *ret_bus = bus;
        return 0;
}

int bus_open(bool of_user, uint64_t end_us, sd_bus **ret_bus)
{
        sd_bus *bus = NULL;
        int r = bus_load();

        if (r < 0)
                return r;
        r = of_user ? libsystemd.sd_bus_open_user(&bus) : libsystemd.sd_bus_open_system(&bus);
        return finish_opening(bus, r, end_us, ret_bus);
}

int bus_open_direct(uint64_t end_us, sd_bus **ret_bus)
{
        sd_bus *bus = NULL;
        int r = bus_load();

        if (r < 0)
                return r;
        r = libsystemd.sd_bus_new(&bus);
        if (r >= 0)
                r = libsystemd.sd_bus_set_address(bus, "unix:path=/run/systemd/private");
        if (r >= 0)
                r = libsystemd.sd_bus_start(bus);
        return finish_opening(bus, r, end_us, ret_bus);
}
