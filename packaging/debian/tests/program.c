/* Acquires a lock and releases it. */
#include <dlock.h>
#include <stdio.h>

int main(void)
{
        struct dlock *dlock;
        struct dlock_answer acquired = { 0 }, released = { 0 };

        if (dlock_new(&dlock, NULL, NULL, 0) < 0)
                return 1;
        dlock_set_timeout(dlock, 60000);
        if (dlock_preempt(dlock, "backup", &acquired) == 0 && acquired.outcome == DLOCK_YES)
                (void)dlock_release_token(dlock, "backup", acquired.token, &released);
        (void)printf("acquired: %s, released: %s\n", dlock_outcome_name(acquired.outcome),
                     dlock_outcome_name(released.outcome));
        dlock_free(dlock);
        return released.outcome != DLOCK_YES;
}
