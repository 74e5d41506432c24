/* sentence_shown.c - what a node shows people: how long a lease lasts, and which holds tell of services. */
#include <string.h>

#include "lock/service_holds.h"
#include "replica/lease_hints.h"
#include "sim/sentence.h"

static struct lock_name name_of(unsigned lock)
{
        struct lock_name name = { .size = sizeof("lock/a") - 1, .text = "lock/a" };

        name.text[name.size - 1] = (char)('a' + lock);
        return name;
}

/* --- the rest of a lease --- */

/* dlockd answers "show --consistent" with the same two steps. */
static bool asks_how_long(struct sim *sim, const struct words *words)
{
        const struct lock_name name = name_of(words->lock);

        lease_hints_ask(words->n->replica, &name, /* after_token= */ 0);
        client_read(sim, words->c, words->n, words->lock, /* consistent= */ true);
        return asked(sim, words->n);
}

/* Returns what the leader has told the node about the first holder of the lock, or -1 for nothing. */
static int64_t find_hint_ms(struct sim *sim, const struct words *words)
{
        const struct lock_name name = name_of(words->lock);
        struct lock_view hold;

        if (!lock_table_find(replica_table(words->n->replica), &name, &hold))
                sim_fail(sim, "node %u knows no holder of %s", words->n->number + 1, name.text);
        return lease_hints_find_left_ms(words->n->replica, hold.session);
}

/* The request and its answer take some time, so the figure of the scenario is rounded to a tenth of a second. */
static bool has_hint(struct sim *sim, const struct words *words)
{
        const int64_t left_ms = find_hint_ms(sim, words);

        return left_ms >= 0 && (uint64_t)(left_ms + 50) / 100 * 100 == words->number;
}

static bool has_no_hint(struct sim *sim, const struct words *words)
{
        return find_hint_ms(sim, words) < 0;
}

/* --- the holds of services --- */

static bool becomes_hold_unit(struct sim *sim, const struct words *words)
{
        (void)sim;
        words->c->is_hold_unit = true;
        return true;
}

/* The word has the last letter of each lock in the list, such as "ac". */
static bool lists_for_services(struct sim *sim, const struct words *words)
{
        static const struct lock_name prefix = { .size = sizeof("lock/") - 1, .text = "lock/" };
        struct lock_view hold = { .name = "" };
        char letters[SIM_LOCKS * SIM_CLIENTS + 1] = "";
        size_t count = 0;

        (void)sim;
        if (!words->n->replica)
                return false;
        while (count < sizeof(letters) - 1 &&
               lock_table_next_of_services(replica_table(words->n->replica), &prefix, &hold))
                letters[count++] = hold.name[prefix.size];
        return strcmp(count > 0 ? letters : "nothing", words->word) == 0;
}

const struct sentence sentences_shown[] = {
        { "C asks node N how long L lasts", DO, asks_how_long },
        { "node N has heard that L lasts about # ms", NOW, has_hint },
        { "node N has not heard how long L lasts", NOW, has_no_hint },
        { "C is the hold unit of a service", DO, becomes_hold_unit },
        { "node N lists W for services", UNTIL, lists_for_services },
        { .pattern = NULL },
};
