/* lock/service_holds: the index has each hold of a service while it lasts, and no ordinary one (ADD-ONS.md O31,
 * O38). */
#include <check.h>
#include <string.h>

#include "base/phrase.h"
#include "lock/service_holds.h"
#include "unit/lock_kit.h"
#include "unit/suite.h"

#define HOLD_UNIT "dlock-hold@app.service"

static uint64_t make_as_unit(const char *unit, struct lock_request request)
{
        _cleanup_(bytes_done) struct bytes bytes = { 0 };
        struct holder holder = { .pid = 1 };

        (void)strcpy(holder.unit, unit);
        holder_put(&bytes, &holder);
        request.holder = (struct holder_view){ .data = bytes.data, .size = (uint16_t)bytes.size };
        return make(request);
}

static uint64_t hold_as_unit(const char *unit, const char *lock)
{
        return make_as_unit(unit, request_of(LOCK_CHANGE_PREEMPT, "unit", lock));
}

/* Returns the name of each hold, with a space before it. */
static const char *list_holds(const char *prefix)
{
        const struct lock_name prefix_name = prefix[0] != '\0' ? name_of(prefix) : (struct lock_name){ .size = 0 };
        struct lock_view view = { .name = "", .token = UINT64_MAX };
        char *names = "";

        while (lock_table_next_of_services_or_waited(table, &prefix_name, &view))
                phrase_add(&names, " %s", view.name);
        return names;
}

/* The same, but without the locks for which only others wait. */
static const char *list_holds_for_services(void)
{
        struct lock_view view = { .name = "", .token = UINT64_MAX };
        char *names = "";

        while (lock_table_next_of_services(table, &(struct lock_name){ .size = 0 }, &view))
                phrase_add(&names, " %s", view.name);
        return names;
}

FIXTURE(lock_setup, lock_teardown)

TEST(service_holds_and_locks_with_waiters_are_listed_by_name_also_after_a_restart)
{
        const char *expected = " a-waited b-service c-both dlock/stopped/app e-reboot z-waited";

        for (int letter = 'a'; letter <= 'z'; letter++)
                (void)hold("ann", phrase("%c-ordinary", letter));
        (void)hold_as_unit("dlock-reboot.service", "e-reboot");
        (void)hold_as_unit("dlock-job-backup.service", "f-job");
        (void)hold_as_unit(HOLD_UNIT, "c-both");
        (void)hold_as_unit(HOLD_UNIT, "b-service");
        (void)hold("root", "dlock/stopped/app");
        (void)hold("ann", "a-waited");
        (void)hold("ann", "z-waited");
        (void)wait_for("bob", "a-waited");
        (void)wait_for("bob", "c-both");
        (void)wait_for("bob", "z-waited");

        ck_assert_str_eq(list_holds(""), expected);
        ck_assert_str_eq(list_holds("b"), " b-service");
        ck_assert_str_eq(list_holds("a"), " a-waited");
        ck_assert_str_eq(list_holds("f"), "");
        restart();
        ck_assert_str_eq(list_holds(""), expected);
}

TEST(a_foreign_hold_is_listed_for_services_only_while_a_hold_unit_waits_for_it)
{
        uint64_t tokens[26];

        for (int letter = 'a'; letter <= 'z'; letter++) {
                tokens[letter - 'a'] = hold("ann", phrase("%c", letter));
                if (letter != 'm')
                        (void)wait_for("bob", phrase("%c", letter));
        }
        (void)hold_as_unit(HOLD_UNIT, "n-service");
        (void)make_as_unit(HOLD_UNIT, wait_of("unit", "c", 10000));
        (void)make_as_unit(HOLD_UNIT, wait_of("unit", "m", 10000));
        (void)make_as_unit(HOLD_UNIT, wait_of("unit", "z", 10000));
        (void)make_as_unit(HOLD_UNIT "?", wait_of("doubted", "d", 10000));
        ck_assert_str_eq(list_holds_for_services(), " c m n-service z");
        restart();
        ck_assert_str_eq(list_holds_for_services(), " c m n-service z");

        /* The hold unit gets "m" while Bob waits, and passes it on to him. */
        (void)wait_for("bob", "m");
        (void)give_back("unit", "m", give_back("ann", "m", tokens['m' - 'a']));
        ck_assert_str_eq(list_holds_for_services(), " c n-service z");
}

TEST(a_hold_is_listed_from_its_grant_until_its_release)
{
        const uint64_t first = hold("ann", "app");

        (void)hold("ann", "a-ordinary");
        (void)hold_as_unit(HOLD_UNIT, "other");
        (void)make_as_unit(HOLD_UNIT, wait_of("unit", "app", 10000));
        const uint64_t second = give_back("ann", "app", first);
        ck_assert_str_eq(list_holds(""), " app other");

        (void)give_back("unit", "app", second);
        ck_assert_str_eq(list_holds(""), " other");
}

TEST(of_a_shared_lock_only_the_holds_of_services_are_listed)
{
        const struct lock_name name = name_of("pool");
        struct lock_view view = { .name = "", .token = UINT64_MAX };
        uint64_t tokens[3];

        for (size_t i = 0; i < ARRAY_SIZE(tokens); i++) {
                (void)make(with_slots(10, request_of(LOCK_CHANGE_PREEMPT, "ann", "pool")));
                tokens[i] = make_as_unit(HOLD_UNIT, with_slots(10, request_of(LOCK_CHANGE_PREEMPT, "unit", "pool")));
        }
        for (size_t i = 0; i < ARRAY_SIZE(tokens); i++) {
                ck_assert(lock_table_next_of_services(table, &name, &view));
                ck_assert_uint_eq(view.token, tokens[i]);
        }
        ck_assert(!lock_table_next_of_services(table, &name, &view));
}

TEST(a_hold_that_gets_the_holder_of_a_service_later_is_listed_once)
{
        const uint64_t token = hold("unit", "app");

        ck_assert_str_eq(list_holds(""), "");
        for (int i = 0; i < 2; i++)
                (void)make_as_unit(HOLD_UNIT, of_hold(LOCK_CHANGE_NOTE, "unit", "app", token));
        ck_assert_str_eq(list_holds(""), " app");
        (void)give_back("unit", "app", token);
        ck_assert_str_eq(list_holds(""), "");
}
