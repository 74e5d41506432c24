/* account.h - counts what each user has, for the quotas. Internal to lock/.
 *
 * One user must not be able to fill the whole table. So each lock, session, waiter, period and stored result of a
 * request is charged to the account of the user who asked for it. (A period is the record that keeps a lock from being
 * used again too soon.) The leader compares these counts with the limits before it accepts a request (quota.h). An
 * account exists only while it counts something.
 *
 * A guest is an untrusted member, and could invent any number of users. So all users of a guest are also charged to one
 * shared account, and the limits apply to that account. In the same way, all remote clients, which connect over TCP,
 * share one account.
 *
 * An account also lists its idle clients, which are the client ids that own nothing. When a user has too many of them,
 * the table forgets the oldest. Every node does that when it applies an entry. All other limits are checked only by the
 * leader. */
#pragma once

#include <bsd/sys/tree.h>
#include <sys/queue.h>

#include "lock/change.h"

/* The values of enum lock_limit begin at 1, so counts[0] is free. It counts the client ids of the user. No limit
 * applies to this count. */
#define LOCK_ACCOUNT_CLIENTS ((enum lock_limit)0)

/* The counts of one user, or the shared counts of several users. */
struct lock_account {
        RB_ENTRY(lock_account) node;
        struct principal principal;
        /* The shared account that is charged too, if this is a user of a guest or a remote client. Otherwise NULL. */
        struct lock_account *shared;
        size_t counts[LOCK_LIMIT_JOBS + 1]; /* indexed by enum lock_limit */
        TAILQ_HEAD(, client_record) idle;   /* clients that own nothing; the longest unused is first */
        size_t idle_count;
        size_t total; /* the sum of counts; at 0 the account is freed */
};

RB_HEAD(lock_account_tree, lock_account);

/* Returns NULL if this user has nothing, and so has no account. */
const struct lock_account *lock_account_find(const struct lock_account_tree *accounts,
                                             const struct principal *principal);
/* Iterates over the accounts. Pass NULL to get the first one. Returns NULL after the last one. */
const struct lock_account *lock_account_next(const struct lock_account_tree *accounts,
                                             const struct lock_account *account);
/* Finds or creates the user's account. The caller must then call lock_account_add. Only lock_account_take frees an
 * empty account, so an account that never counts anything would stay in the tree. */
struct lock_account *lock_account_of(struct lock_account_tree *accounts, const struct principal *principal);
/* Adds "count" to counts[limit] of the account, and of its shared account if it has one. "account" may be NULL. */
static inline void lock_account_add(struct lock_account *account, enum lock_limit limit, size_t count)
{
        for (; account; account = account->shared) {
                account->counts[limit] += count;
                account->total += count;
        }
}
/* Subtracts "count" from the account, and from its shared account if it has one. Frees an account that becomes empty.
 * "account" may be NULL. */
void lock_account_take(struct lock_account_tree *accounts, struct lock_account *account, enum lock_limit limit,
                       size_t count);
/* Returns the account that lists this user's idle clients: the shared account if there is one, or else the user's
 * own. */
struct lock_account *lock_account_payer(struct lock_account *account);
/* These put a client on the idle list of its user, and take it off. A client is idle while it owns nothing. */
void lock_account_add_idle(struct client_record *client);
void lock_account_take_idle(struct client_record *client);
void lock_accounts_done(struct lock_account_tree *accounts);
