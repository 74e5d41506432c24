/* result_tree.h - a search tree of the results of requests, sorted by their handle, a 128-bit id. Internal to lock/.
 *
 * There can be millions of results, so each must be small. They are in a treap (Seidel and Aragon, "Randomized Search
 * Trees", 1996), which needs half as much memory for its pointers as a red-black tree. Each record has a random rank,
 * and a parent always has a higher rank than its children. That keeps the tree balanced. A rank is a hash of the
 * record's address, so it takes no memory, and no client can choose it.
 *
 * The tree uses only the fields handle, left and right of a record. It allocates and frees nothing. The root of an
 * empty tree is NULL. */
#pragma once

#include "lock/record.h"

/* Returns NULL if no record has this handle. */
struct result_record *result_tree_find(struct result_record *root, struct id128 handle);
/* No record in the tree may have the same handle. */
void result_tree_insert(struct result_record **root, struct result_record *result);
/* The record must be in the tree. */
void result_tree_remove(struct result_record **root, const struct result_record *result);
