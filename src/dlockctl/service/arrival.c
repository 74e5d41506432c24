/* arrival.c - follows a service that is drained or moved: its stop on the old host, and its start on the new one.
 *
 * A command polls the cluster, and passes the holder from each reading to these functions. They note when they first
 * saw a phase, and so know how long it has lasted. Each such time is 0 until then. */
#include "base/os/clock.h"
#include "service.h"

/* If a stop takes this long, the user is told what it waits for. */
#define SLOW_STOP_MS 5000
/* How long to wait for a new holder to report any state. If it joined the queue before the cluster kept states, it
 * sends its first one just after the grant. */
#define FIRST_STATE_MS 500
/* How long to keep waiting once the service has failed on its new host. After the third failure it moves to yet another
 * host, where it may run. */
#define FAILING_MS 30000

/* Follows the stop on the old holder, and warns once if it is slow. Returns a message if the stop has failed, and
 * otherwise NULL. */
const char *departure_follow(struct departure *departure, const struct service *service,
                             const struct service_host *holder)
{
        if (holder->state.phase != SERVICE_STOPPING)
                return NULL;
        if (*holder->state.faults[FAULT_STOP_FAILED])
                return phrase("%s Until then, %s keeps the lock.",
                              service_describe_fault(service->name, holder, FAULT_STOP_FAILED).text, holder->name);
        departure->stopping_since_ms = departure->stopping_since_ms ?: clock_boottime_ms();
        if (!departure->has_warned && clock_boottime_ms() - departure->stopping_since_ms >= SLOW_STOP_MS) {
                tool_warn("%s is still stopping on %s: %s", service->name, holder->name, holder->state.reason);
                departure->has_warned = true;
        }
        return NULL;
}

/* The wait ends in one of four ways:
 * - The holder has reported no state for FIRST_STATE_MS, so there is nothing to wait for.
 * - The service runs.
 * - It still does not run after SERVICE_START_MS.
 * - It fails, and its first failure was FAILING_MS ago. */
bool arrival_ends_wait(struct arrival *arrival, const struct service_host *holder)
{
        const uint64_t now_ms = clock_boottime_ms();

        if (holder->state.phase == SERVICE_NOT_WATCHED) {
                arrival->silent_since_ms = arrival->silent_since_ms ?: now_ms;
                return now_ms - arrival->silent_since_ms >= FIRST_STATE_MS;
        }
        arrival->silent_since_ms = 0;
        arrival->first_state_ms = arrival->first_state_ms ?: now_ms;
        if (holder->state.phase == SERVICE_RUNNING || now_ms - arrival->first_state_ms >= SERVICE_START_MS)
                return true;
        if (holder->state.phase == SERVICE_STARTING)
                return false;
        /* Any other phase, such as "stopped", is a failure. */
        arrival->first_failure_ms = arrival->first_failure_ms ?: now_ms;
        return now_ms - arrival->first_failure_ms >= FAILING_MS;
}

/* Prints the result of a move, and returns the exit status. Only the JSON of "drain" has the member "changed", so other
 * commands pass NULL for it. */
int arrival_tell(const struct tool *tool, const char *name, const struct service_host *holder, uint64_t begin_ms,
                 const char *problem, const bool *changed)
{
        bool has_moved = !problem && holder && service_phase_serves(holder->state.phase);
        uint64_t after_ms = clock_boottime_ms() - begin_ms;

        if (tool->json) {
                struct json_object *object =
                        JSON_OBJECT(JSON_STRING("service", name), JSON_BOOL("moved", has_moved),
                                    JSON_TEXT("host", holder ? holder->name : NULL), JSON_NUMBER("after_ms", after_ms),
                                    JSON_TEXT("state", holder ? service_phase_name(holder->state.phase) : NULL));

                tool_put_json(changed ? JSON_ADD(object, JSON_BOOL("changed", *changed)) : object);
        } else if (problem || !holder) {
                tool_say("%s: %s", name, problem ? problem : "was stopped, but no other host has it yet");
        } else if (has_moved) {
                tool_say("%s: %s has it after %s", name, holder->name, words_duration(after_ms));
        } else {
                tool_say("%s: went to %s, but is %s there%s%s", name, holder->name,
                         service_phase_name(holder->state.phase), *holder->state.reason ? ": " : "",
                         holder->state.reason);
        }
        (void)fflush(stdout);
        return has_moved ? EXIT_YES : EXIT_NO;
}
