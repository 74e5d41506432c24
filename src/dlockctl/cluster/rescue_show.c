/* rescue_show.c - puts the plan of a recovery or restore into words.
 *
 * Both make a new cluster on this host from old data, which plan->source describes. That is a backup if request->backup
 * is set, and otherwise the database of a node of this host. plan->local always describes that database. */
#include "rescue_show.h"

#include <inttypes.h>
#include <string.h>

#include "base/os/clock.h"
#include "report/words.h"

#define MINUTE_MS 60000
#define HOUR_MS 3600000

/* Returns a text such as " of TIME, 5 min ago", or "" if the time of the entry is unknown. */
static const char *describe_entry_time(uint64_t wall_ms, uint64_t now_ms)
{
        if (wall_ms == 0)
                return "";

        const uint64_t age_ms = now_ms > wall_ms ? now_ms - wall_ms : 0;
        return phrase(" of %s, %s ago", words_time(wall_ms), words_duration(age_ms));
}

static void show_source(const struct rescue_request *request, const struct rescue_plan *plan)
{
        const struct rescue_facts *facts = &plan->source;
        const uint64_t now_ms = clock_wall_ms();

        if (request->backup)
                tool_say("This makes a new cluster on this host, from the backup %s.", request->backup);
        else
                tool_say("This makes a new cluster on this host, from its node %s.", facts->name);
        tool_say("It keeps the rules, the jobs and the held locks (%" PRIu64 "), up to entry %" PRIu64 "%s.",
                 facts->locks, facts->entry, describe_entry_time(facts->wall_ms, now_ms));
        tool_say("Later changes are lost. So a job may run again, and a lock in use may be granted again.");
        if (facts->damaged)
                tool_say("The data is damaged, so a lock may be missing or wrong. Prefer another node or backup.");
        if (facts->unchecked)
                tool_say("The backup has no checksum that can be compared, so damage may go unnoticed.");
        if (request->backup && plan->token_floor == 0 && now_ms < facts->wall_ms)
                tool_say(
                        "This host's clock is behind the backup, so the tokens of an earlier restore may repeat. "
                        "Set the clock, or add --tokens-above.");
}

/* Names a node that has newer data than the source. Returns NULL if none is known. */
static const char *find_newer(const struct rescue_plan *plan)
{
        if (plan->source.newer_member[0] != '\0')
                return plan->source.newer_member;
        if (strcmp(plan->source.cluster, plan->local.cluster) == 0 &&
            rescue_facts_are_newer(&plan->local, &plan->source))
                return phrase("%s on %s", plan->local.name, host_own_name());
        return NULL;
}

/* An old node ends by itself when it learns of the new cluster. But it believes that only from a trusted member,
 * which proves its key at the address that the old node knows (SAFETY.md B5). */
static void show_silent_hosts(const struct rescue_plan *plan)
{
        if (plan->source.silent[0] == '\0')
                return;
        tool_say("No answer came from %s.", plan->source.silent);
        if (plan->source.has_trusted_key && !plan->moves_node)
                tool_say(
                        "If such a host still runs or comes back, its node ends as soon as it reaches this host. "
                        "Its services then stop until it joins the new cluster.");
        else
                tool_say(
                        "If such hosts still run or come back, they can go on as a second cluster until they join. "
                        "Both clusters list that as a problem.");
}

static void show_new_cluster(const struct rescue_request *request, const struct rescue_plan *plan)
{
        const char *newer = find_newer(plan);
        const char *unit = units_of(plan->node.number).service;

        show_source(request, plan);
        if (newer)
                tool_say("%s has newer data. To lose less, run \"dlockctl recover\" there instead.", newer);
        else if (plan->source.running_member[0] != '\0')
                tool_say("%s still runs, without a majority.", plan->source.running_member);
        show_silent_hosts(plan);
        if (!request->backup && plan->source.members > 1)
                tool_say(
                        "Recover only one host. Two recovered hosts can both grant locks, "
                        "unless they meet while grants wait.");
        if (plan->node.database)
                tool_say("The present database of %s is kept under another name.", unit);
        else
                tool_say("Rules that name the node of %s then admit the users of this host.", unit);
}

/* The lock-delay adds some seconds to a lease of whole hours. They are left out: 2 h and 15 s is shown as "2 h". */
static const char *format_wait(uint64_t ms)
{
        if (ms >= HOUR_MS && ms % HOUR_MS < MINUTE_MS)
                return phrase("%" PRIu64 " h", ms / HOUR_MS);
        return words_duration(ms);
}

static void show_wait(const struct rescue_request *request, const struct rescue_plan *plan)
{
        uint64_t wait_ms = plan->source.grants_after_ms;

        if (wait_ms == 0)
                tool_say("Grants do not wait.");
        else if (request->grants_after_ms >= 0)
                tool_say("Grants wait for %s, as --grants-after says.", format_wait(wait_ms));
        else
                tool_say("Grants wait for %s, until all earlier leases have expired. --grants-after changes that.",
                         format_wait(wait_ms));
}

static void show_as_json(const struct rescue_plan *plan)
{
        const struct rescue_facts *facts = &plan->source;

        tool_put_json(JSON_OBJECT(JSON_STRING("unit", units_of(plan->node.number).service),
                                  JSON_BOOL("repeated", plan->action != RESCUE_MAKE_CLUSTER),
                                  JSON_NUMBER("index", facts->entry), JSON_NUMBER("locks", facts->locks),
                                  JSON_BOOL("damaged", facts->damaged), JSON_TEXT("newer", find_newer(plan)),
                                  JSON_TEXT("silent", facts->silent),
                                  JSON_NUMBER("grants_after_ms", facts->grants_after_ms)));
}

void rescue_show_plan(const struct rescue_request *request, const struct rescue_plan *plan)
{
        if (request->tool->json) {
                show_as_json(plan);
                return;
        }

        if (plan->action == RESCUE_MAKE_CLUSTER)
                show_new_cluster(request, plan);
        else
                tool_say("This host has its new cluster already. This starts it if necessary, and makes a new code.");
        if (plan->action == RESCUE_MAKE_CLUSTER || plan->action == RESCUE_CHANGE_WAIT)
                show_wait(request, plan);
        for (unsigned number = 0; number < UNITS_NODES; number++)
                if (plan->ends[number])
                        tool_say("This disables %s, and renames its state directory.", units_of(number).service);
}
