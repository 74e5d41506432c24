#include "redis/journal.h"

#include "base/diag.h"
#include "gateway/limit.h"

void journal_refusal(const struct reply *reply)
{
        if (reply->kind && reply_has_failed(reply) && gateway_may_log(reply->kind))
                diag_warning("refused a command: %.*s", (int)reply->bytes.size - 3,
                             (const char *)reply->bytes.data + 1);
}
