#include "watch_state.h"

#include "watch.h"

static void save(struct watch_state *state, struct watch_position position)
{
        state->position = position;
        watch_file_write(&state->file, position);
}

struct watch_resumption watch_state_begin(struct watch_state *state, const char *path, const char *prefix,
                                          struct dlock *dlock)
{
        struct watch_position position = { .after = 0, .done = 0 };

        *state = (struct watch_state){ .file = { .path = path, .prefix = prefix, .dlock = dlock } };

        const enum watch_file_content content = watch_file_open(&state->file, &position);

        if (content == WATCH_FILE_RESUMABLE)
                state->left_to_skip = position.done;
        /* The pair "0 1" keeps the loss on record, in case this watch ends before it has told the command. */
        if (content == WATCH_FILE_UNUSABLE)
                position.done = 1;
        save(state, position);
        return (struct watch_resumption){ .after_index = position.after,
                                          .has_lost_changes = content == WATCH_FILE_UNUSABLE };
}

bool watch_state_flush(struct watch_state *state)
{
        if (state->file.write_has_failed)
                watch_file_write(&state->file, state->position);
        return !state->file.write_has_failed;
}

bool watch_state_skip(struct watch_state *state, const struct dlock_change *change)
{
        /* If a new list begins, the changes that were to be skipped do not come. */
        if (!IS_REAL_CHANGE(change))
                state->left_to_skip = 0;
        if (state->left_to_skip == 0)
                return false;
        state->left_to_skip--;
        /* DONE already counts this change, so only AFTER advances. It may pass entries that have changed no watched
         * lock. */
        state->position.after = change->after;
        return true;
}

/* Returns DONE for the time after this change. The library supplies the new AFTER in change->after. For the three
 * changes of entry 8, that is 7, 7 and 8. During a list it is 0. */
static uint64_t count_done(struct watch_position before, const struct dlock_change *change)
{
        const bool is_in_list = change->after == 0;
        const bool is_last_of_entry = !is_in_list && change->after >= change->index;
        const bool announces_new_list = is_in_list && change->index == 0;

        /* AFTER now covers the whole entry. */
        if (is_last_of_entry)
                return 0;
        /* DONE counts from AFTER or from the start of the list, so it begins again with each new one. */
        if (change->after != before.after || announces_new_list)
                return 1;
        return before.done + 1;
}

void watch_state_done(struct watch_state *state, const struct dlock_change *change)
{
        save(state, (struct watch_position){ .after = change->after, .done = count_done(state->position, change) });
}

/* The log also grows by entries that change no watched lock. AFTER follows them, so that the next watch does not ask
 * for entries that the cluster has forgotten. That resets DONE, so it must wait until the skipping is over. */
void watch_state_passed(struct watch_state *state, uint64_t index)
{
        if (state->left_to_skip == 0 && index > state->position.after)
                save(state, (struct watch_position){ .after = index, .done = 0 });
}
