/* How dlockctl watch ends when its reader fails. cli/watch.txt has the rest. */
#include <fcntl.h>

#include "unit/cli_kit.h"

/* Until the end of the command nothing more becomes of the locks. */
#define QUIET { .to = WIRE_WATCH }
#define SIGNAL(number, ms) { .to = WIRE_HELLO, .signal = number, .after_ms = ms }

/* From now on standard output is a pipe. Returns the end of the reader. */
static int write_to_pipe(void)
{
        int ends[2];

        ck_assert_int_eq(pipe2(ends, O_CLOEXEC), 0);
        ck_assert_int_eq(dup2(ends[1], STDOUT_FILENO), STDOUT_FILENO);
        (void)close(ends[1]);
        return ends[0];
}

static void reader_goes(void)
{
        (void)close(write_to_pipe());
}

static void reader_stands_still(void)
{
        static const char much[4096];

        (void)write_to_pipe();
        ck_assert_int_eq(fcntl(STDOUT_FILENO, F_SETPIPE_SZ, sizeof(much)), sizeof(much));
        ck_assert_int_eq(write(STDOUT_FILENO, much, sizeof(much)), sizeof(much));
}

FIXTURE(cli_begin, cli_finish)

TEST(watch_whose_reader_has_gone_ends_well)
{
        /* It ends at once, and not with the next change. */
        cli_run("watch", TO(LIST, YES), QUIET, { .to = WIRE_HELLO, .then = reader_goes, .after_ms = 3000 });
        cli_said(0, "(all locks held at entry 30; changes follow)\n");
}

TEST(watch_whose_reader_stands_still_ends_when_it_is_told_to_stop)
{
        cli_run("watch", TO(LIST, YES),
                TO(WATCH, YES, .index = 31, .then = reader_stands_still,
                   .ROWS({ .kind = WIRE_CHANGE_GRANTED, .lock = "db", .owner = "ann", .token = 31, .index = 31 })),
                SIGNAL(SIGTERM, 3000));
        cli_said(0, "(all locks held at entry 30; changes follow)\n");
}
