/* account.h - counts what each user has, for the quotas. Internal to lock/.
 *
 * The leader checks these counts when it decides. Applying an entry depends only on the idle clients. */
#pragma once

#include <bsd/sys/tree.h>
#include <sys/queue.h>

#include "lock/change.h"

/* Counts the client ids that belong to a user. This count has no limit. */
#define LOCK_ACCOUNT_CLIENTS ((enum lock_limit)0)

/* There is one for each user who has anything. */
struct lock_account {
        RB_ENTRY(lock_account) node;
        struct principal principal;
        struct lock_account *guest;         /* the sum over all users of this host; NULL: the host is no guest */
        size_t counts[LOCK_LIMIT_JOBS + 1]; /* by limit */
        TAILQ_HEAD(, client_record) idle;   /* clients of this user that own nothing; longest unused first */
        size_t idle_count;
        size_t total; /* the sum of counts; at 0 the account is freed */
};

RB_HEAD(lock_account_tree, lock_account);

/* NULL: this user has nothing. */
const struct lock_account *lock_account_find(const struct lock_account_tree *accounts,
                                             const struct principal *principal);
/* The account after this one, or the first one after NULL. NULL: there is no other. */
const struct lock_account *lock_account_next(const struct lock_account_tree *accounts,
                                             const struct lock_account *account);
/* Finds or creates the account. The caller must add to it at once. */
struct lock_account *lock_account_of(struct lock_account_tree *accounts, const struct principal *principal);
static inline void lock_account_add(struct lock_account *account, enum lock_limit limit, size_t count)
{
        for (; account; account = account->guest) {
                account->counts[limit] += count;
                account->total += count;
        }
}
/* Subtracts count, and frees an empty account. account is NULL if the user is unknown. */
void lock_account_take(struct lock_account_tree *accounts, struct lock_account *account, enum lock_limit limit,
                       size_t count);
/* The account with the user's idle clients. All users of a guest share one. */
struct lock_account *lock_account_payer(struct lock_account *account);
/* A client is idle while it owns nothing. */
void lock_account_add_idle(struct client_record *client);
void lock_account_take_idle(struct client_record *client);
void lock_accounts_done(struct lock_account_tree *accounts);
