/* Only waits count against the limit of waits (Z12). The test stands in for the HTTP server and the cluster. */
#include "base/cleanup.h"
#include "unit/suite.h"
#include "web/api/holding.h"
#include "web/api/outcome.h"

static size_t free_waits;
static uint64_t asked_wait_ms;
static cluster_handler handler;
static const char *result;

bool server_begin_wait(_unused_ struct server_request *request)
{
        if (free_waits == 0)
                return false;
        free_waits--;
        return true;
}

bool server_has_left(_unused_ const struct server_request *request)
{
        return false;
}

void server_refuse_busy(_unused_ struct server_request *request, _unused_ const char *detail)
{
        result = "busy";
}

void server_problem(_unused_ struct server_request *request, _unused_ unsigned status, const char *kind,
                    _unused_ const char *detail)
{
        result = kind;
}

void outcome_refuse(_unused_ struct server_request *request, _unused_ unsigned status, const char *kind,
                    _unused_ int cause, _unused_ const char *detail)
{
        result = kind;
}

void outcome_answer_later(_unused_ struct server_request *request, const char *kind, _unused_ const char *detail)
{
        result = kind;
}

void outcome_answer(_unused_ struct server_request *request, const struct dlock_answer *answer)
{
        result = dlock_outcome_name(answer->outcome);
}

void outcome_failed(_unused_ struct server_request *request, _unused_ int error)
{
        result = "failed";
}

int __wrap_cluster_ask(struct cluster *cluster, const char *client, const struct dlock_request *request,
                       cluster_handler new_handler, void *context, struct cluster_call **ret_call);

int __wrap_cluster_ask(_unused_ struct cluster *cluster, _unused_ const char *client,
                       const struct dlock_request *request, cluster_handler new_handler, _unused_ void *context,
                       _unused_ struct cluster_call **ret_call)
{
        asked_wait_ms = request->wait_ms;
        handler = new_handler;
        return 0;
}

static void on_decided(const struct dlock_answer *answer, void *context)
{
        result = answer->outcome == DLOCK_YES ? "granted" : "held";
        holding_free(context);
}

/* Returns what the client is told, if the cluster answers with this outcome. */
static const char *acquire(uint64_t wait_ms, enum dlock_outcome outcome)
{
        static const struct holding_route route = { .start = holding_acquire, .on_decided = on_decided };
        struct server_request request = { .name = "db" };
        struct holding *holding = holding_new(&request, "");

        holding->wait_ms = wait_ms;
        holding_start(holding, &route);
        handler(&(struct dlock_answer){ .outcome = outcome }, holding);
        return result;
}

TEST(try_does_not_count_as_a_wait)
{
        free_waits = 1;
        ck_assert_str_eq(acquire(0, DLOCK_NO), "held");
        ck_assert_str_eq(acquire(5000, DLOCK_YES), "granted");
        ck_assert_uint_eq(asked_wait_ms, 5000);
        ck_assert_str_eq(acquire(0, DLOCK_NO), "held");
}

TEST(wait_above_the_limit_gets_a_free_lock_but_no_place_in_a_queue)
{
        free_waits = 0;
        ck_assert_str_eq(acquire(5000, DLOCK_YES), "granted");
        ck_assert_str_eq(acquire(5000, DLOCK_NO), "busy");
        ck_assert_uint_eq(asked_wait_ms, 0);
}
