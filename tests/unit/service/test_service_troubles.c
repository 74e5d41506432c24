/* Which states of dlock's units are troubles of the host. system/alarm/test_troubles.py has a real systemd. */
#include <check.h>
#include <errno.h>

#include "base/os/clock.h"
#include "base/phrase.h"
#include "trouble/look.h"
#include "unit/suite.h"
#include "unit/systemd_kit.h"

#define UNIT "dlock-reboot.service"

static int bus_error;

void systemd_retry(struct systemd *systemd)
{
        systemd->error = bus_error;
}

size_t systemd_list_units(struct systemd *systemd, _unused_ const char *pattern, struct unit **ret_units)
{
        *ret_units = calloc(1, sizeof(**ret_units));
        **ret_units = *fake_unit(UNIT);
        return systemd->error ? 0 : 1;
}

/* Returns the text of the first trouble, or "". */
static const char *look(struct trouble_units *units, enum unit_phase phase, unsigned restarts)
{
        struct trouble trouble;
        const char *list;

        fake_unit(UNIT)->phase = phase;
        fake_set(UNIT, "Service.NRestarts", phrase("%u", restarts));
        trouble_look_at_units(units, 1000);
        list = units->found.size > 0 ? phrase("%.*s", (int)units->found.size, units->found.data) : "";
        return trouble_next(&list, &trouble) ? phrase("%s", trouble.text) : "";
}

TEST(a_loop_of_restarts_shows_even_if_each_pause_is_longer_than_a_look)
{
        struct trouble_units units = {};

        for (unsigned i = 0; i < 8; i++)
                ck_assert_str_eq(look(&units, UNIT_RESTARTS, i / 2), "");
        ck_assert_str_eq(look(&units, UNIT_RESTARTS, 4), UNIT " restarts again and again");
        ck_assert_str_eq(look(&units, UNIT_ACTIVE, 4), "");
        trouble_units_done(&units);
}

TEST(a_look_without_an_answer_does_not_end_a_loop)
{
        struct trouble_units units = {};

        for (unsigned i = 0; i < 5; i++)
                (void)look(&units, UNIT_ACTIVE, i);
        bus_error = -ETIMEDOUT;
        ck_assert_str_eq(look(&units, UNIT_ACTIVE, 5), UNIT " restarts again and again");
        bus_error = 0;
        ck_assert_str_eq(look(&units, UNIT_ACTIVE, 6), UNIT " restarts again and again");
        trouble_units_done(&units);
}

/* Two looks, a minute apart, at which the bus refuses the connection. */
static const char *look_without_bus(struct trouble_units *units)
{
        bus_error = -ECONNREFUSED;
        (void)look(units, UNIT_ACTIVE, 0);
        if (units->silent_since_ms != 0)
                units->silent_since_ms -= 60000;
        return look(units, UNIT_ACTIVE, 0);
}

TEST(a_bus_that_has_gone_is_a_trouble_but_a_host_without_one_has_none)
{
        struct trouble_units units = {};

        ck_assert_str_eq(look_without_bus(&units), "");
        bus_error = 0;
        ck_assert_str_eq(look(&units, UNIT_ACTIVE, 0), "");
        ck_assert_str_eq(look_without_bus(&units), "systemd does not answer");
        bus_error = 0;
        ck_assert_str_eq(look(&units, UNIT_ACTIVE, 0), "");
        trouble_units_done(&units);
}

TEST(a_systemd_that_is_too_slow_for_a_whole_look_is_no_trouble)
{
        struct trouble_units units = {};

        ck_assert_str_eq(look(&units, UNIT_ACTIVE, 0), "");
        fake_silence(UNIT, "Service.NRestarts", true);
        units.silent_since_ms -= 60000;
        ck_assert_str_eq(look(&units, UNIT_ACTIVE, 0), "");
        ck_assert_int_eq(units.systemd.error, -ETIMEDOUT);
        trouble_units_done(&units);
}
