#include "lock/kind.h"

#include "base/cleanup.h"
#include "base/level.h"

/* Each flag is the answer of one function in kind.h. */
enum {
        REQUEST = 1 << 0,
        LEADERS = 1 << 1,
        NAMES_LOCK = 1 << 2,
        NAMES_HOLD = 1 << 3,
        WANTS = 1 << 4,
        ENDS = 1 << 5,
        SCHEDULES = 1 << 6,
        RULED = 1 << 7,
};

struct kind {
        const char *word;
        unsigned level;
        unsigned flags;
};

/* clang-format off */
static const struct kind kinds[] = {
        [LOCK_CHANGE_CLIENT]       = { "client",       LEVEL_FLOOR, REQUEST },
        [LOCK_CHANGE_PREEMPT]      = { "preempt",      LEVEL_FLOOR, REQUEST | NAMES_LOCK | WANTS | RULED },
        [LOCK_CHANGE_RELEASE]      = { "release",      LEVEL_FLOOR, REQUEST | NAMES_LOCK | NAMES_HOLD | RULED },
        [LOCK_CHANGE_CANCEL]       = { "cancel",       LEVEL_FLOOR, REQUEST | NAMES_LOCK },
        [LOCK_CHANGE_OPEN]         = { "open",         LEVEL_FLOOR, REQUEST },
        [LOCK_CHANGE_CLOSE]        = { "close",        LEVEL_FLOOR, REQUEST | ENDS },
        [LOCK_CHANGE_EXPIRE]       = { "expire",       LEVEL_FLOOR, LEADERS | ENDS },
        [LOCK_CHANGE_WAIT]         = { "wait",         LEVEL_FLOOR, NAMES_LOCK | WANTS },
        [LOCK_CHANGE_LEAVE]        = { "leave",        LEVEL_FLOOR, NAMES_LOCK },
        [LOCK_CHANGE_KEEP]         = { "keep",         LEVEL_FLOOR, REQUEST | NAMES_LOCK | NAMES_HOLD },
        [LOCK_CHANGE_GRANT]        = { "grant",        LEVEL_FLOOR, LEADERS | NAMES_LOCK },
        [LOCK_CHANGE_BREAK]        = { "break",        LEVEL_FLOOR, REQUEST | NAMES_LOCK | NAMES_HOLD },
        [LOCK_CHANGE_EVICT]        = { "evict",        LEVEL_FLOOR, LEADERS | ENDS },
        [LOCK_CHANGE_RESET_PERIOD] = { "reset-period", LEVEL_FLOOR, LEADERS },
        [LOCK_CHANGE_BEGIN]        = { "begin",        LEVEL_FLOOR, REQUEST | NAMES_LOCK | NAMES_HOLD },
        [LOCK_CHANGE_NOTE]         = { "note",         LEVEL_FLOOR, REQUEST | NAMES_LOCK | NAMES_HOLD },
        [LOCK_CHANGE_STATE]        = { "state",        LEVEL_FLOOR, REQUEST | NAMES_LOCK | NAMES_HOLD },
        [LOCK_CHANGE_DUE]          = { "due",          LEVEL_FLOOR, REQUEST | NAMES_LOCK | SCHEDULES | RULED },
        [LOCK_CHANGE_REMOVE_JOB]   = { "remove-job",   LEVEL_FLOOR, REQUEST | NAMES_LOCK | SCHEDULES | RULED },
        [LOCK_CHANGE_EXTEND]       = { "extend",       LEVEL_FLOOR, REQUEST | NAMES_LOCK | NAMES_HOLD | RULED },
};
/* clang-format on */

static struct kind find_kind(unsigned kind)
{
        return kind < ARRAY_SIZE(kinds) ? kinds[kind] : (struct kind){ .word = NULL };
}

bool lock_change_exists(unsigned kind)
{
        return find_kind(kind).word != NULL;
}

const char *lock_change_word(unsigned kind)
{
        return find_kind(kind).word;
}

unsigned lock_change_level(unsigned kind)
{
        return find_kind(kind).level;
}

bool lock_change_is_request(unsigned kind)
{
        return find_kind(kind).flags & REQUEST;
}

bool lock_change_is_leaders(unsigned kind)
{
        return find_kind(kind).flags & LEADERS;
}

bool lock_change_names(unsigned kind)
{
        return find_kind(kind).flags & NAMES_LOCK;
}

bool lock_change_names_hold(unsigned kind)
{
        return find_kind(kind).flags & NAMES_HOLD;
}

bool lock_change_wants(unsigned kind)
{
        return find_kind(kind).flags & WANTS;
}

bool lock_change_ends(unsigned kind)
{
        return find_kind(kind).flags & ENDS;
}

bool lock_change_schedules(unsigned kind)
{
        return find_kind(kind).flags & SCHEDULES;
}

bool lock_change_is_ruled(unsigned kind)
{
        return find_kind(kind).flags & RULED;
}
