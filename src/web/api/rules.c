/* rules.c - /v1/rules. */
#include "report/json.h"
#include "report/rules.h"

#include "web/api/outcome.h"
#include "web/api/routes.h"

static void on_answer(const struct dlock_answer *answer, void *context)
{
        if (answer->outcome != DLOCK_YES && answer->cause != DLOCK_CAUSE_OLD_VERSION)
                outcome_answer(context, answer);
        else /* a node that is too old for rules gives an empty list */
                server_json(context, 200, JSON_OBJECT({ "rules", rules_json(answer->data) }));
}

void rules_answer(struct server_request *request)
{
        outcome_ask(request, &(struct dlock_request){ .operation = DLOCK_OP_RULES }, on_answer);
}
