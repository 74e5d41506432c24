#include "release_watch.h"

#include <string.h>

#include "unlock_notice.h"

/* More than the kernel queues by default. A flood of notices must not stop the renewals. */
#define NOTICES_MAX 1024

bool release_watch_begin(struct release_watch *watch, struct dlock *dlock, const struct terms *terms,
                         const char *first_lock)
{
        watch->lock_count = 1 + terms->extra_lock_count;
        for (size_t i = 0; i < watch->lock_count; i++) {
                struct watched_lock *lock = &watch->locks[i];

                lock->name = terms_lock_of(terms, first_lock, i);
                if (dlock_watch_new(&lock->watch, dlock, lock->name, /* exact= */ true, watch->token) < 0)
                        return false;
        }
        return true;
}

static bool is_held(const struct watched_lock *lock)
{
        return lock->state == WATCHED_HELD || lock->state == WATCHED_ANNOUNCED;
}

static void answer_question(struct release_watch *watch, const struct unlock_message *question)
{
        script_work_look(watch->work);

        const bool is_early = script_work_is_release_early(watch->work, question->sender);

        unlock_notice_answer(watch->notice_fd, question, is_early ? UNLOCK_IS_EARLY : UNLOCK_MAY_BEGIN);
}

static void take_notice(struct release_watch *watch, const struct unlock_message *message)
{
        for (size_t i = 0; i < watch->lock_count; i++) {
                struct watched_lock *lock = &watch->locks[i];

                /* A second notice takes the first one back if the release has failed. */
                if (is_held(lock) && strcmp(lock->name, message->lock) == 0)
                        lock->state = message->notice == UNLOCK_BEGINS ? WATCHED_ANNOUNCED : WATCHED_HELD;
        }
}

void release_watch_read_notices(struct release_watch *watch)
{
        struct unlock_message message;

        for (int count = 0; count < NOTICES_MAX; count++) {
                if (!unlock_notice_receive(watch->notice_fd, &message))
                        return;
                if (message.notice == UNLOCK_ASKS && message.lock[0] != '\0')
                        answer_question(watch, &message);
                else
                        take_notice(watch, &message);
        }
}

static void read_changes(struct release_watch *watch, struct watched_lock *lock, uint32_t patience_ms)
{
        struct dlock_change change;

        while (is_held(lock) && dlock_watch_wait(lock->watch, patience_ms, &change) > 0) {
                if (change.token != watch->token || change.kind != DLOCK_CHANGE_RELEASED)
                        continue;
                lock->watch = dlock_watch_free(lock->watch);
                /* A notice is sent before its release, so it has arrived by now. */
                release_watch_read_notices(watch);
                lock->state = lock->state == WATCHED_ANNOUNCED ? WATCHED_RELEASED_BY_SCRIPT : WATCHED_RELEASED_BY_OTHER;
        }
}

enum releases release_watch_check(struct release_watch *watch, uint32_t patience_ms)
{
        bool is_any_held = false, is_any_lost = false;

        for (size_t i = 0; i < watch->lock_count; i++) {
                struct watched_lock *lock = &watch->locks[i];

                /* A lock that stays held has used the time up, so the others are only polled. */
                read_changes(watch, lock, is_any_held ? 0 : patience_ms);
                if (is_held(lock))
                        is_any_held = true;
                if (lock->state == WATCHED_RELEASED_BY_OTHER)
                        is_any_lost = true;
        }
        if (is_any_lost)
                return RELEASES_SOME_BY_OTHER;
        return is_any_held ? RELEASES_PENDING : RELEASES_ALL_BY_SCRIPT;
}
