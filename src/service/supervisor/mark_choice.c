#include "mark_choice.h"

#include "base/phrase.h"

/* The mark is deleted when the phase has been "running" for this long. */
#define HEALTHY_MS 60000

static struct mark_choice make_choice(enum mark_action action, const char *reason)
{
        struct mark_choice choice = { .action = action };

        (void)snprintf(choice.reason, sizeof(choice.reason), "%s", reason);
        return choice;
}

static bool has_lasted(uint64_t since_ms, uint64_t duration_ms, uint64_t now_ms)
{
        return since_ms != 0 && now_ms - since_ms >= duration_ms;
}

static bool must_move_for_link(const struct remedy_history *history, uint64_t lost_at_ms, uint64_t now_ms)
{
        const struct symptom symptom = { .kind = SYMPTOM_DEAD_LINK, .now_ms = now_ms, .since_ms = lost_at_ms };

        return lost_at_ms != 0 && remedy_decide(history, &symptom).asks_for_move;
}

static struct mark_choice apply_rules(const struct mark_memory *memory, const struct remedy_history *history,
                                      const struct mark_facts *facts)
{
        if (facts->failed_check)
                return make_choice(MARK_UNHEALTHY, facts->failed_check);
        /* A service that runs in part is not down, so it leaves only for a healthy host (ADD-ONS.md V6). */
        if (facts->unit_failure && facts->runs_in_part)
                return make_choice(MARK_PART_FAILS, facts->unit_failure);
        if (facts->unit_failure)
                return make_choice(MARK_DOWN, facts->unit_failure);

        if (facts->is_standby && facts->is_unit_missing)
                return make_choice(MARK_UNHEALTHY, "its unit is masked or not installed");
        /* The unit is back. */
        if (facts->is_standby && memory->was_unit_missing)
                return make_choice(MARK_HEALTHY, "");

        if (facts->dead_link && must_move_for_link(history, memory->link_lost_at_ms, facts->now_ms))
                return make_choice(MARK_UNHEALTHY, phrase("the link of %s has no carrier", facts->dead_link));
        /* The carrier is back, and was away for long enough to cause a mark. */
        if (!facts->dead_link && has_lasted(memory->link_lost_at_ms, REMEDY_DEAD_LINK_MS, facts->now_ms))
                return make_choice(MARK_HEALTHY, "");

        /* If the mark stayed, the service would move now, and begin its slow start again (ADD-ONS.md V37). */
        if (facts->has_finished_slow_start)
                return make_choice(MARK_HEALTHY, "");
        if (facts->is_running && !facts->has_restarted &&
            has_lasted(memory->running_since_ms, HEALTHY_MS, facts->now_ms))
                return make_choice(MARK_HEALTHY, "");
        return make_choice(MARK_KEEP, "");
}

static void remember_facts(struct mark_memory *memory, const struct mark_facts *facts)
{
        if (!facts->is_running)
                memory->running_since_ms = 0;
        else if (memory->running_since_ms == 0 || facts->has_restarted)
                memory->running_since_ms = facts->now_ms;

        if (!facts->dead_link)
                memory->link_lost_at_ms = 0;
        else if (memory->link_lost_at_ms == 0)
                memory->link_lost_at_ms = facts->now_ms;

        if (facts->is_standby)
                memory->was_unit_missing = facts->is_unit_missing;
}

struct mark_choice mark_choose(struct mark_memory *memory, const struct remedy_history *history,
                               const struct mark_facts *facts)
{
        const struct mark_choice choice = apply_rules(memory, history, facts);

        remember_facts(memory, facts);
        return choice;
}
