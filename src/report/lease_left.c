#include "report/lease_left.h"

/* How long the second read may take, and how long ago the node may have heard its leader. */
#define PATIENCE_MS 2000

bool lease_left_is_worth_asking(const struct dlock_answer *answer)
{
        if (answer->leader_age_ms < 0 || answer->leader_age_ms > PATIENCE_MS)
                return false;

        for (const struct dlock_row *row = answer->rows; row < answer->rows + answer->count; row++)
                if (row->session != 0 && row->lease != DLOCK_LEASE_FIXED && row->expires_ms < 0)
                        return true;
        return false;
}

struct dlock_request lease_left_request(struct dlock_request show)
{
        show.consistent = true;
        show.timeout_ms = PATIENCE_MS;
        return show;
}
