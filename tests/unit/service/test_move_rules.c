/* To which healthy standby an unhealthy holder gives a service that is still starting (ADD-ONS.md V37). */
#include "base/cleanup.h"
#include "dlockctl/hold/move_rules.h"
#include "unit/suite.h"

/* As in libdlock, the state of a row follows the name of its user. */
#define UNTRIED "uid:0\0starting"
#define INTERRUPTED "uid:0\0starting; start=prolonged"
#define FAILED "uid:0\0starting; start=failed"

static const struct {
        const char *holder, *standby;
        enum mark_kind mark;
        bool moves;
} cases[] = {
        { "starting", INTERRUPTED, .moves = true },
        { "failing; start=overdue", INTERRUPTED, .moves = true },
        { "failing; start=prolonged", INTERRUPTED, .moves = false },
        { "failing; start=prolonged", FAILED, .moves = false },
        { "failing; start=overdue", FAILED, .moves = true },
        { "failing; start=prolonged", UNTRIED, .moves = true },
        { "failing; start=prolonged; chosen=yes", UNTRIED, .moves = true },
        { "failing; start=prolonged; preferred=yes", UNTRIED, .moves = true },
        { "starting; start=assured", UNTRIED, .moves = false },
        { "starting; start=assured", INTERRUPTED, .mark = MARK_KIND_DOWN, .moves = true },
        { "starting; start=assured", INTERRUPTED, .mark = MARK_KIND_PART, .moves = true },
};

TEST_LOOP(a_start_holds_a_move_back_but_neither_a_drain_nor_a_pass_at_the_grant, 0, ARRAY_SIZE(cases))
{
        const struct dlock_row row = { .owner = "hold", .unit = "dlock-hold@app.service", .user = cases[_i].standby };
        const struct dlock_answer queue = { .outcome = DLOCK_YES, .rows = &row, .count = 1 };
        const struct move_memory memory = { 0 };
        struct hold_standing standing = { .health = HOLD_UNHEALTHY, .mark.kind = cases[_i].mark };
        const struct move_facts at_grant = { .standing = &standing };
        const struct move_facts later = { &standing, .held_ms = 5000 };

        service_state_parse(cases[_i].holder, &standing.service);
        ck_assert(move_rules_has_better_host(&memory, later, &queue) == cases[_i].moves);
        ck_assert(move_rules_has_better_host(&memory, at_grant, &queue));
        standing.health = HOLD_DRAINED;
        ck_assert(move_rules_has_better_host(&memory, later, &queue));
}

/* A host that lacks a unit would not start the service (ADD-ONS.md J1). */
TEST(a_barred_standby_is_no_reason_to_leave_and_a_barred_holder_yields_to_any_other_host)
{
        struct dlock_row row = { .owner = "ill-hold",
                                 .unit = "dlock-hold@app.service",
                                 .user = "uid:0\0starting; check=passes; lacks=srv.mount" };
        const struct dlock_answer queue = { .outcome = DLOCK_YES, .rows = &row, .count = 1 };
        const struct move_memory memory = { 0 }, with_target = { .target = "ill-hold" };
        struct hold_standing standing = { .health = HOLD_DRAINED, .service.fitness = FITNESS_FAILS };
        const struct move_facts facts = { .standing = &standing };

        ck_assert(!move_rules_has_better_host(&memory, facts, &queue));
        ck_assert(!move_rules_has_better_host(&with_target, facts, &queue));

        standing = (struct hold_standing){ .health = HOLD_UNHEALTHY };
        service_state_set_fault(&standing.service, FAULT_LACKED, "srv.mount");
        ck_assert(!move_rules_has_better_host(&memory, facts, &queue));
        row.user = UNTRIED;
        ck_assert(move_rules_has_better_host(&memory, facts, &queue));
}
