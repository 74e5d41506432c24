/* terms_rows.h - the rows that several commands have in their tables of options. Include terms.h to get them.
 *
 * Each TERM_ macro is the beginning of a row, to which the command adds its help: OPTION(TERM_TTL, .help = "..."). */
#pragma once

#define TERM(option, type, member, ...) \
        { .name = (option), .kind = (type), VALUE_IN(struct terms, member), __VA_ARGS__ }
#define TTL_RANGE .min = DLOCK_TTL_MIN, .max = DLOCK_TTL_MAX, .expected = "a duration from 1s to 24h"
#define PERIOD_RANGE(example) \
        .min = DLOCK_PERIOD_MIN, .max = DLOCK_PERIOD_MAX, .expected = "a duration from 1s to 366d, such as " example

#define TERM_WAIT                                                                                         \
        TERM("wait", VALUE_DURATION, wait_ms, .max = UINT64_MAX / 2,                                      \
             .expected = "a duration such as 500ms, 30s or 2h, or --wait alone to wait without a limit"), \
                .word = "TIME", .letter = 'w', .may_lack_value = true, .take = terms_take_wait
#define TERM_TRY TERM("try", VALUE_FLAG, never_waits), .letter = 'n', .take = terms_take_try
#define TERM_EXCLUSIVE TERM("exclusive", VALUE_FLAG, slots), .letter = 'x', .take = terms_take_exclusive
#define TERM_SHARED TERM("shared", VALUE_FLAG, slots), .take = terms_take_shared
#define TERM_SLOTS \
        TERM("slots", VALUE_NUMBER, slots, .min = 1, .max = DLOCK_SLOTS_MAX), .word = "N", .take = terms_take_slots
#define TERM_ALSO { .name = "also", .parse = terms_add_lock }, .word = "NAME", .complete = complete_locks
#define TERM_TTL TERM("ttl", VALUE_DURATION, ttl_ms, TTL_RANGE), .word = "TIME"
#define TERM_LOCK_DELAY                                                                \
        TERM("lock-delay", VALUE_DURATION, lock_delay_ms, .max = DLOCK_LOCK_DELAY_MAX, \
             .expected = "a duration up to 10min, such as 2s, or 0 for none"),         \
                .word = "TIME"
#define TERM_KILL_AFTER                                                         \
        TERM("kill-after", VALUE_DURATION, kill_after_ms, .max = DLOCK_TTL_MAX, \
             .expected = "a duration such as 500ms, 5s or 1min"),               \
                .word = "TIME"
#define TERM_ONCE_PER TERM("once-per", VALUE_DURATION, period_ms, PERIOD_RANGE("50min or 23h")), .word = "TIME"
#define TERM_NOTE TERM("note", VALUE_POINTER, note), .word = "TEXT"
#define TERM_EXACT_NAME TERM("exact-name", VALUE_FLAG, exact_name)

/* Whole rows, for run and hold. */
#define TERMS_OF_SHARING                                                                                         \
        OPTION(TERM_EXCLUSIVE, .help = "hold the lock alone (default)"),                                         \
                OPTION(TERM_SHARED, .help = "share the lock with other --shared holders; "                       \
                                            "exclusive and --slots requests wait for all of them"),              \
                OPTION(TERM_SLOTS,                                                                               \
                       .help = "share the lock with up to N holders in all, which give the same N (1 to 4096)"), \
                OPTION(TERM_ALSO, .help = "acquire this lock too: all of them or none, up to 8")
