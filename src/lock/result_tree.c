/* result_tree.c - an insertion splits a subtree, and a removal merges two.
 *
 * A "link" is the address of a pointer to a subtree: that of the root, or of a record's field left or right. */
#include "lock/result_tree.h"

/* Hashes the address of the record. The two factors are large odd numbers that mix its bits. */
static uint64_t rank_of(const struct result_record *result)
{
        uint64_t rank = (uintptr_t)result * UINT64_C(0x9e3779b97f4a7c15);

        return (rank ^ rank >> 32) * UINT64_C(0xd6e8feb86659fd93);
}

/* Returns the link to the record with this handle. If there is no such record, *link is NULL. */
static struct result_record **find_link(struct result_record **root, struct id128 handle)
{
        struct result_record **link = root;

        while (*link) {
                struct result_record *record = *link;
                const int order = id128_compare(handle, record->handle);

                if (order == 0)
                        break;
                link = order < 0 ? &record->left : &record->right;
        }
        return link;
}

struct result_record *result_tree_find(struct result_record *root, struct id128 handle)
{
        return *find_link(&root, handle);
}

/* Puts the records with a lower handle at the link "lower", and the others at "higher". Each step moves one record with
 * its outer subtree, and goes on with its inner subtree, which may have records for both sides. */
static void split(struct result_record *tree, struct id128 handle, struct result_record **lower,
                  struct result_record **higher)
{
        while (tree) {
                if (id128_compare(tree->handle, handle) < 0) {
                        *lower = tree;
                        lower = &tree->right;
                        tree = tree->right;
                } else {
                        *higher = tree;
                        higher = &tree->left;
                        tree = tree->left;
                }
        }
        *lower = NULL;
        *higher = NULL;
}

/* Joins two trees at the link. All handles in "lower" are below those in "higher". Each step takes the root with the
 * higher rank, and goes on with its inner subtree. */
static void merge(struct result_record *lower, struct result_record *higher, struct result_record **link)
{
        while (lower && higher) {
                if (rank_of(lower) > rank_of(higher)) {
                        *link = lower;
                        link = &lower->right;
                        lower = lower->right;
                } else {
                        *link = higher;
                        link = &higher->left;
                        higher = higher->left;
                }
        }
        *link = lower ? lower : higher;
}

void result_tree_insert(struct result_record **root, struct result_record *result)
{
        struct result_record **link = root;

        /* Walk down to the first record with a lower rank. The new one takes its place. */
        while (*link && rank_of(*link) > rank_of(result)) {
                struct result_record *parent = *link;

                link = id128_compare(result->handle, parent->handle) < 0 ? &parent->left : &parent->right;
        }
        split(*link, result->handle, &result->left, &result->right);
        *link = result;
}

void result_tree_remove(struct result_record **root, const struct result_record *result)
{
        merge(result->left, result->right, find_link(root, result->handle));
}
