/* account.c - the accounts of the users, in a tree whose key is the principal. account.h explains them. */
#include "lock/account.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/cleanup.h"
#include "lock/record.h"

static int compare_principals(const struct lock_account *a, const struct lock_account *b)
{
        int order = (int)a->principal.size - (int)b->principal.size;

        return order ? order : memcmp(a->principal.text, b->principal.text, a->principal.size);
}

RB_GENERATE_INTERNAL(lock_account_tree, lock_account, node, compare_principals, _unused_ static)

const struct lock_account *lock_account_find(const struct lock_account_tree *accounts,
                                             const struct principal *principal)
{
        struct lock_account probe;

        probe.principal = *principal;
        return RB_FIND(lock_account_tree, (struct lock_account_tree *)accounts, &probe);
}

const struct lock_account *lock_account_next(const struct lock_account_tree *accounts,
                                             const struct lock_account *account)
{
        if (!account)
                return RB_MIN(lock_account_tree, (struct lock_account_tree *)accounts);
        return RB_NEXT(lock_account_tree, accounts, (struct lock_account *)account);
}

struct lock_account *lock_account_of(struct lock_account_tree *accounts, const struct principal *principal)
{
        struct lock_account *account = (struct lock_account *)lock_account_find(accounts, principal);

        if (account)
                return account;
        const struct principal payer = principal_account(principal);
        account = alloc_zeroed(1, sizeof(*account));
        account->principal = *principal;
        /* "payer" names the account to which the limits apply. Normally that is the user's own. But the users of a
         * guest share an account, and so do remote clients. */
        if (!principal_equal(&payer, principal))
                account->shared = lock_account_of(accounts, &payer);
        TAILQ_INIT(&account->idle);
        (void)RB_INSERT(lock_account_tree, accounts, account);
        return account;
}

static void subtract_or_free(struct lock_account_tree *accounts, struct lock_account *account, enum lock_limit limit,
                             size_t count)
{
        assert(account->counts[limit] >= count);
        account->counts[limit] -= count;
        account->total -= count;
        if (account->total == 0) {
                RB_REMOVE(lock_account_tree, accounts, account);
                free(account);
        }
}

void lock_account_take(struct lock_account_tree *accounts, struct lock_account *account, enum lock_limit limit,
                       size_t count)
{
        if (count == 0)
                return;
        while (account) {
                struct lock_account *shared = account->shared;

                subtract_or_free(accounts, account, limit, count);
                account = shared;
        }
}

struct lock_account *lock_account_payer(struct lock_account *account)
{
        return account->shared ? account->shared : account;
}

void lock_account_add_idle(struct client_record *client)
{
        struct lock_account *payer = lock_account_payer(client->account);

        TAILQ_INSERT_TAIL(&payer->idle, client, idle_of_user);
        payer->idle_count++;
}

void lock_account_take_idle(struct client_record *client)
{
        struct lock_account *payer = lock_account_payer(client->account);

        TAILQ_REMOVE(&payer->idle, client, idle_of_user);
        payer->idle_count--;
}

void lock_accounts_done(struct lock_account_tree *accounts)
{
        struct lock_account *account, *next;

        RB_FOREACH_SAFE(account, lock_account_tree, accounts, next) {
                RB_REMOVE(lock_account_tree, accounts, account);
                free(account);
        }
}
