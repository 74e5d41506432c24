/* The rule that dlock chooses for the lock of a service, or of the reboots (ADD-ONS.md V30). */
#include <string.h>

#include "report/reservation.h"
#include "unit/suite.h"

static const char *choose(const char *user, const char *rule_name, const char *rule_who)
{
        struct reported_rule covering = { .name = "" };

        (void)strcpy(covering.name, rule_name);
        (void)strcpy(covering.who, rule_who);
        return reservation_choose("shop/db", user, &covering, /* has_guest= */ false);
}

TEST(a_lock_without_a_rule_is_reserved_for_its_user)
{
        const struct reported_rule none = { .name = "" };

        ck_assert_str_eq(choose("dlock-hold", "", ""), "dlock-hold");
        ck_assert_str_eq(reservation_choose("app", "dlock-hold", &none, /* has_guest= */ true), "dlock-hold@*");
        ck_assert_str_eq(choose("root", "", ""), "root@*");
}

TEST(the_own_rule_of_a_lock_is_never_replaced)
{
        ck_assert_str_eq(choose("dlock-hold", "shop/db", "alice dlock-hold"), "");
        ck_assert_str_eq(choose("root", "shop/db", "alice"), "");
}

TEST(nobody_gains_a_right_that_a_broader_rule_denies)
{
        ck_assert_str_eq(choose("dlock-hold", "shop/", "dlock-hold"), "");
        ck_assert_str_eq(choose("dlock-hold", "shop/", "@web1 alice"), "dlock-hold@web1");
        ck_assert_str_eq(choose("dlock-hold", "*", "alice"), "");
        ck_assert_str_eq(choose("root", "*", "@web1 alice"), "root@web1");
        ck_assert_str_eq(choose("root", "*", "alice"), "root");
}
