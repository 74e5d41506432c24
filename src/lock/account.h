/* account.h - how much each user has of what the cluster can hold. Internal to lock/.
 *
 * The leader refuses by these numbers. Nothing that is applied depends on them, but for the idle clients. */
#pragma once

#include <bsd/sys/tree.h>
#include <sys/queue.h>

#include "lock/change.h"

/* Clients that a user was the first to use are counted, too. This number of them has no limit. */
#define LOCK_ACCOUNT_CLIENTS ((enum lock_limit)0)

/* There is one for each user who has anything. */
struct lock_account {
        RB_ENTRY(lock_account) node;
        struct principal principal;
        /* of a guest's user: that of all its users, which has what they have together; else NULL */
        struct lock_account *guest;
        size_t counts[LOCK_LIMIT_JOBS + 1]; /* by limit */
        TAILQ_HEAD(, client_record) idle;   /* clients of this user that own nothing; longest unused first */
        size_t idle_count;
        size_t total; /* of them all: at 0 the account goes */
};

RB_HEAD(lock_account_tree, lock_account);

/* NULL: this user has nothing. */
const struct lock_account *lock_account_find(const struct lock_account_tree *accounts,
                                             const struct principal *principal);
/* It is made when there is none. The caller adds to it at once. */
struct lock_account *lock_account_of(struct lock_account_tree *accounts, const struct principal *principal);
static inline void lock_account_add(struct lock_account *account, enum lock_limit limit, size_t count)
{
        for (; account; account = account->guest) {
                account->counts[limit] += count;
                account->total += count;
        }
}
/* The user has so much less; the account may be gone then. NULL: nobody knows whose it was. */
void lock_account_take(struct lock_account_tree *accounts, struct lock_account *account, enum lock_limit limit,
                       size_t count);
/* All users of a guest have one list of idle clients, and the others one each. */
struct lock_account *lock_account_payer(struct lock_account *account);
/* The client owns nothing from here on, or no longer so. */
void lock_account_add_idle(struct client_record *client);
void lock_account_take_idle(struct client_record *client);
void lock_accounts_done(struct lock_account_tree *accounts);
