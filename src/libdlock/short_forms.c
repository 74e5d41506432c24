/* short_forms.c - functions such as dlock_preempt, which fill in a request for one operation and call dlock_ask.
 *
 * struct dlock_answer grows with new versions. So the macros in dlock.h call the functions that end in "_sized", and
 * pass the size that the program was compiled with. */
#include "libdlock/internal.h"

/* Sends a request with the given fields. It uses the parameters dlock, ret_answer and answer_size of the calling
 * function. */
#define ASK(...)                                                                                                 \
        dlock_ask_sized(dlock, &(struct dlock_request){ __VA_ARGS__ }, ret_answer, sizeof(struct dlock_request), \
                        answer_size)

int dlock_preempt_sized(struct dlock *dlock, const char *lock, struct dlock_answer *ret_answer, size_t answer_size)
{
        return ASK(.operation = DLOCK_OP_PREEMPT, .lock = lock);
}

int dlock_release_sized(struct dlock *dlock, const char *lock, struct dlock_answer *ret_answer, size_t answer_size)
{
        return ASK(.operation = DLOCK_OP_RELEASE, .lock = lock);
}

int dlock_release_token_sized(struct dlock *dlock, const char *lock, uint64_t token, struct dlock_answer *ret_answer,
                              size_t answer_size)
{
        return ASK(.operation = DLOCK_OP_RELEASE, .lock = lock, .token = token);
}

int dlock_check_sized(struct dlock *dlock, const char *lock, struct dlock_answer *ret_answer, size_t answer_size)
{
        return ASK(.operation = DLOCK_OP_CHECK, .lock = lock);
}

int dlock_check_consistent_sized(struct dlock *dlock, const char *lock, struct dlock_answer *ret_answer,
                                 size_t answer_size)
{
        return ASK(.operation = DLOCK_OP_CHECK, .lock = lock, .consistent = 1);
}

int dlock_show_sized(struct dlock *dlock, const char *lock, int consistent, struct dlock_answer *ret_answer,
                     size_t answer_size)
{
        return ASK(.operation = DLOCK_OP_SHOW, .lock = lock, .consistent = consistent);
}

int dlock_list_sized(struct dlock *dlock, const char *prefix, const char *after, uint32_t limit,
                     struct dlock_answer *ret_answer, size_t answer_size)
{
        return ASK(.operation = DLOCK_OP_LIST, .lock = prefix, .after = after, .limit = limit);
}

int dlock_history_sized(struct dlock *dlock, const char *lock, uint64_t after_index, uint32_t limit,
                        struct dlock_answer *ret_answer, size_t answer_size)
{
        return ASK(.operation = DLOCK_OP_HISTORY, .lock = lock, .after_index = after_index, .limit = limit);
}

int dlock_status_sized(struct dlock *dlock, struct dlock_answer *ret_answer, size_t answer_size)
{
        return ASK(.operation = DLOCK_OP_STATUS);
}

int dlock_members_sized(struct dlock *dlock, struct dlock_answer *ret_answer, size_t answer_size)
{
        return ASK(.operation = DLOCK_OP_MEMBERS);
}

int dlock_transfer_sized(struct dlock *dlock, const char *node, struct dlock_answer *ret_answer, size_t answer_size)
{
        return ASK(.operation = DLOCK_OP_TRANSFER, .node = node);
}

int dlock_remove_sized(struct dlock *dlock, const char *node, struct dlock_answer *ret_answer, size_t answer_size)
{
        return ASK(.operation = DLOCK_OP_REMOVE, .node = node);
}

int dlock_backup_sized(struct dlock *dlock, uint64_t backup, uint64_t offset, struct dlock_answer *ret_answer,
                       size_t answer_size)
{
        return ASK(.operation = DLOCK_OP_BACKUP, .backup = backup, .offset = offset);
}

/* A program that calls the functions below through a pointer passes no size. So these functions pass ANSWER_BYTES_1,
 * the smallest size of struct dlock_answer.
 *
 * dlock.h has macros with the same names as these functions. The parentheses around each name keep the preprocessor
 * from expanding the macro. */

int(dlock_preempt)(struct dlock *dlock, const char *lock, struct dlock_answer *ret_answer)
{
        return dlock_preempt_sized(dlock, lock, ret_answer, ANSWER_BYTES_1);
}

int(dlock_release)(struct dlock *dlock, const char *lock, struct dlock_answer *ret_answer)
{
        return dlock_release_sized(dlock, lock, ret_answer, ANSWER_BYTES_1);
}

int(dlock_release_token)(struct dlock *dlock, const char *lock, uint64_t token, struct dlock_answer *ret_answer)
{
        return dlock_release_token_sized(dlock, lock, token, ret_answer, ANSWER_BYTES_1);
}

int(dlock_check)(struct dlock *dlock, const char *lock, struct dlock_answer *ret_answer)
{
        return dlock_check_sized(dlock, lock, ret_answer, ANSWER_BYTES_1);
}

int(dlock_check_consistent)(struct dlock *dlock, const char *lock, struct dlock_answer *ret_answer)
{
        return dlock_check_consistent_sized(dlock, lock, ret_answer, ANSWER_BYTES_1);
}

int(dlock_show)(struct dlock *dlock, const char *lock, int consistent, struct dlock_answer *ret_answer)
{
        return dlock_show_sized(dlock, lock, consistent, ret_answer, ANSWER_BYTES_1);
}

int(dlock_list)(struct dlock *dlock, const char *prefix, const char *after, uint32_t limit,
                struct dlock_answer *ret_answer)
{
        return dlock_list_sized(dlock, prefix, after, limit, ret_answer, ANSWER_BYTES_1);
}

int(dlock_history)(struct dlock *dlock, const char *lock, uint64_t after_index, uint32_t limit,
                   struct dlock_answer *ret_answer)
{
        return dlock_history_sized(dlock, lock, after_index, limit, ret_answer, ANSWER_BYTES_1);
}

int(dlock_status)(struct dlock *dlock, struct dlock_answer *ret_answer)
{
        return dlock_status_sized(dlock, ret_answer, ANSWER_BYTES_1);
}

int(dlock_observe)(struct dlock *dlock, const char *lock, int consistent, uint32_t timeout_ms,
                   struct dlock_answer *ret_answer)
{
        return dlock_observe_sized(dlock, lock, consistent, timeout_ms, ret_answer, ANSWER_BYTES_1);
}

int(dlock_members)(struct dlock *dlock, struct dlock_answer *ret_answer)
{
        return dlock_members_sized(dlock, ret_answer, ANSWER_BYTES_1);
}

int(dlock_transfer)(struct dlock *dlock, const char *node, struct dlock_answer *ret_answer)
{
        return dlock_transfer_sized(dlock, node, ret_answer, ANSWER_BYTES_1);
}

int(dlock_remove)(struct dlock *dlock, const char *node, struct dlock_answer *ret_answer)
{
        return dlock_remove_sized(dlock, node, ret_answer, ANSWER_BYTES_1);
}

int(dlock_backup)(struct dlock *dlock, uint64_t backup, uint64_t offset, struct dlock_answer *ret_answer)
{
        return dlock_backup_sized(dlock, backup, offset, ret_answer, ANSWER_BYTES_1);
}
