/* arrival.c - follows a service that is drained or moved: its stop on the old host, and its start on the new one.
 *
 * drain.c and move.c poll the cluster, and call these functions with the state that the holder reports. */
#include "base/os/clock.h"
#include "service.h"

/* So long a failing service is waited for. Its host passes it on after the third failure, and the next may succeed. */
#define TROUBLE_MS 30000
/* So long a holder without a state (SERVICE_NOT_WATCHED) is waited for. If it joined the queue before the cluster kept
 * states, it sends its first one just after the grant. */
#define FIRST_STATE_MS 500
#define SLOW_STOP_MS 5000

/* The first call starts the timer. Returns true once it has run for duration_ms. */
static bool has_lasted(uint64_t *since_ms, uint64_t duration_ms)
{
        uint64_t now_ms = clock_boottime_ms();

        if (*since_ms == 0)
                *since_ms = now_ms;
        return now_ms - *since_ms >= duration_ms;
}

const char *departure_find_failure(struct departure *departure, const struct service *service,
                                   const struct service_host *holder)
{
        if (holder->state.phase != SERVICE_STOPPING)
                return NULL;
        if (*holder->state.faults[FAULT_STOP_FAILED])
                return phrase("%s Until then, %s keeps the lock.",
                              service_describe_fault(service->name, holder, FAULT_STOP_FAILED).text, holder->name);
        if (departure->is_told || !has_lasted(&departure->since_ms, SLOW_STOP_MS))
                return NULL;
        tool_warn("%s is still stopping on %s: %s", service->name, holder->name, holder->state.reason);
        departure->is_told = true;
        return NULL;
}

bool arrival_is_over(struct arrival *arrival, const struct service_host *holder)
{
        enum service_phase phase = holder->state.phase;

        if (phase == SERVICE_NOT_WATCHED)
                return has_lasted(&arrival->unwatched_ms, FIRST_STATE_MS);
        arrival->unwatched_ms = 0;
        if (phase == SERVICE_RUNNING || has_lasted(&arrival->since_ms, SERVICE_START_MS))
                return true;
        return phase != SERVICE_STARTING && has_lasted(&arrival->trouble_ms, TROUBLE_MS);
}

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
