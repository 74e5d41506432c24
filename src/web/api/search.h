/* search.h - whether a lock has the text that a person searches for.
 *
 * People type what the dashboard shows, such as "ann@web1". But a row only has the number of its user, and the name is
 * known only on the user's host. So a search may first have to ask for a name, which is then remembered for a minute.
 */
#pragma once

#include <stdbool.h>

#include "dlock.h"

/* "uid:1000@web1" */
struct search_user {
        char id[DLOCK_NAME_MAX + 1];
};

enum search_result {
        SEARCH_FOUND,
        SEARCH_NOT_FOUND,
        SEARCH_NEEDS_NAME, /* ask for it with DLOCK_OP_USER_NAME, call search_remember_name(), and try again */
};

/* Ignores the case of letters, in all alphabets. An empty "wanted" is found in each text. */
bool search_text(const char *text, const char *wanted);
/* Sets *ret_user only with SEARCH_NEEDS_NAME. */
enum search_result search_row(const struct dlock_row *row, const char *wanted, struct search_user *ret_user);
/* Takes the answer to DLOCK_OP_USER_NAME, with any outcome. */
void search_remember_name(const struct search_user *user, const struct dlock_answer *answer);
