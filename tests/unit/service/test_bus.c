/* The connection to systemd, with a libsystemd whose calls get no answer: when it is opened, and how long a call waits.
 */
#include <errno.h>
#include <string.h>

#include "bus/bus.h"
#include "dlockctl/hold/bound.h"
#include "unit/suite.h"

#define PROBLEM "cannot find the units that are bound to the lock: "

static struct {
        bool is_open, refuses;
        unsigned opened;
        uint64_t timeout_us;
} fake;

static int open_bus(sd_bus **ret_bus)
{
        if (fake.refuses)
                return -ECONNREFUSED;
        fake.opened++;
        fake.is_open = true;
        *ret_bus = (sd_bus *)&fake;
        return 0;
}

static int is_open(_unused_ sd_bus *bus)
{
        return fake.is_open;
}

static sd_bus *close_bus(_unused_ sd_bus *bus)
{
        return NULL;
}

static int encode_path(_unused_ const char *prefix, const char *unit, char **ret_path)
{
        *ret_path = strdup(unit);
        return 0;
}

static int new_call(_unused_ sd_bus *bus, _unused_ sd_bus_message **ret_call, _unused_ const char *destination,
                    _unused_ const char *path, _unused_ const char *interface, _unused_ const char *member)
{
        return 0;
}

static int append(_unused_ sd_bus_message *message, _unused_ const char *types, ...)
{
        return 0;
}

static int call(_unused_ sd_bus *bus, _unused_ sd_bus_message *message, uint64_t timeout_us,
                _unused_ sd_bus_error *ret_error, _unused_ sd_bus_message **ret_reply)
{
        fake.timeout_us = timeout_us;
        return -ETIMEDOUT;
}

static struct bound bound;

static bool look(void)
{
        return bound_look(&bound, NULL, NULL);
}

static void set_up(void)
{
        libsystemd = (struct libsystemd){ .sd_bus_open_system = open_bus,
                                          .sd_bus_is_ready = is_open,
                                          .sd_bus_is_open = is_open,
                                          .sd_bus_close_unref = close_bus,
                                          .sd_bus_path_encode = encode_path,
                                          .sd_bus_message_new_method_call = new_call,
                                          .sd_bus_message_append = append,
                                          .sd_bus_call = call };
        bound_begin(&bound, "dlock-hold@app.service");
}

static void tear_down(void)
{
        bound_end(&bound);
}

FIXTURE(set_up, tear_down)

TEST(a_hold_keeps_its_connection_after_a_timeout_and_replaces_a_closed_one)
{
        ck_assert(!look() && !look() && fake.opened == 1);
        ck_assert_str_eq(bound.problem, PROBLEM "no answer from systemd: Connection timed out");
        fake.is_open = false;
        fake.refuses = true;
        ck_assert(!look());
        ck_assert_str_eq(bound.problem, PROBLEM "no connection to the system bus: Connection refused");
        fake.refuses = false;
        ck_assert(!look() && fake.opened == 2);
}

TEST(no_call_waits_beyond_the_deadline_of_all_calls)
{
        struct systemd systemd = { .patience_ms = 60000, .end_us = bus_now_us() + 30000000 };

        ck_assert(!unit_has(&systemd, "app.service", "ActiveState", "active"));
        ck_assert(fake.timeout_us > 0 && fake.timeout_us <= 30000000);
}
