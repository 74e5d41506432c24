/* conclusion.h - the exit status and the message with which "dlockctl run" or "dlockctl hold" may end.
 *
 * A conclusion is a plain value. To make one prints nothing and ends nothing, so a caller can still try again. */
#pragma once

#include "waiting.h"

/* Exit statuses of run and hold. run also passes on its command's status. */
enum lease_exit {
        LEASE_EXIT_TIMED_OUT = 118,
        LEASE_EXIT_HELD = 119,
        LEASE_EXIT_LOST = 120,
        LEASE_EXIT_UNKNOWN = 121,
        LEASE_EXIT_UNREACHABLE = 122,
        LEASE_EXIT_FAILED = EXIT_USAGE_BESIDE, /* wrong usage, refused, or a local error */
};

struct conclusion {
        int code;                      /* the exit status; a job that is skipped has 0 */
        bool is_routine;               /* dlock's alarm covers this case, so cron need not mail the text */
        char text[WAITING_TEXT_BYTES]; /* one line for people, or "" */
};

/* A text that is too long is cut. */
struct conclusion _printf_(2, 3) conclusion_make(int code, const char *format, ...);

static inline struct conclusion conclusion_without_text(int code)
{
        return (struct conclusion){ .code = code };
}

/* Returns true if the status says that the lock was held, either at once or until the end of a wait. */
static inline bool conclusion_says_held(const struct conclusion *conclusion)
{
        return conclusion->code == LEASE_EXIT_HELD || conclusion->code == LEASE_EXIT_TIMED_OUT;
}
