#include "comeback.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>

#include "base/phrase.h"
#include "base/sanitize.h"
#include "health.h"
#include "nodes.h"
#include "own_turn.h"
#include "status.h"

/* How long one complaint stays in the queue. */
#define COMPLAINT_S 10

/* The arguments of the thread that complains. */
struct complainer {
        const struct this_host *self;
        const char *problem;
        atomic_bool must_repeat; /* the main thread clears it when its check has ended */
};

/* Returns why this host is not healthy, or NULL if it is. */
static const char *check_health(const struct this_host *self)
{
        return reboot_find_fault(CHECKS_DIRECTORY) ?: reboot_find_lag(self->settings->lock);
}

/* Keeps a complaint in the queue until must_repeat is false. Each complaint waits behind this host's own hold,
 * and times out after COMPLAINT_S. It is an exclusive request, so hosts behind it cannot share the lock either. */
static void *complain(void *context)
{
        struct complainer *complainer = context;
        const struct this_host *self = complainer->self;
        const struct dlock_request complaint = { .operation = DLOCK_OP_PREEMPT,
                                                 .lock = self->settings->lock,
                                                 .wait_ms = COMPLAINT_S * 1000,
                                                 .note = complainer->problem };

        do {
                PHRASE_SCOPE;
                struct dlock_answer answer;
                const int r = dlock_ask(self->dlock, &complaint, &answer);
                const char *failure = status_describe_failure(self->dlock, r, &answer);

                if (failure) {
                        status_show_and_pause(failure);
                } else if (answer.outcome == DLOCK_YES) {
                        /* An operator has broken this host's hold, so that the other hosts can go on. */
                        own_turn_release(self, answer.token);
                        break;
                }
        } while (atomic_load(&complainer->must_repeat));
        return NULL;
}

/* The health checks can take minutes, and the complaint must stay in the queue meanwhile. So a thread complains, and
 * has self->dlock and the status line to itself. This returns when the last complaint has timed out. */
static const char *check_health_while_complaining(const struct this_host *self, const char *old_problem)
{
        struct complainer complainer = { .self = self, .problem = old_problem, .must_repeat = true };
        pthread_t thread;
        const bool has_thread = pthread_create(&thread, NULL, complain, &complainer) == 0;
        const char *problem = check_health(self);

        atomic_store(&complainer.must_repeat, false);
        if (has_thread)
                (void)pthread_join(thread, NULL);
        else
                (void)complain(&complainer);
        return problem;
}

void comeback_release_if_healthy(struct comeback *comeback, const struct this_host *self, uint64_t token)
{
        const bool was_unhealthy = comeback->problem[0] != '\0';
        const char *problem =
                was_unhealthy ? check_health_while_complaining(self, comeback->problem) : check_health(self);

        if (problem) {
                (void)snprintf(comeback->problem, sizeof(comeback->problem), "%s", problem);
                sanitize_text(comeback->problem);
                status_show(comeback->problem);
                return;
        }
        comeback->problem[0] = '\0';
        own_turn_release(self, token);
        status_show("is back: the next host may reboot");
}
