/* Lines that are too long for a transcript. A command that dlockctl advises must come out whole, because people paste
 * it. */
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/phrase.h"
#include "dlockctl/suggest.h"
#include "unit/cli_kit.h"

FIXTURE(cli_begin, cli_finish)

/* A command line gets the word as $LONG. */
static const char *make_long_word(const char *begin, int bytes)
{
        const char *word = phrase("%s%0*d", begin, bytes - (int)strlen(begin), 7);

        ck_assert_int_eq(setenv("LONG", word, 1), 0);
        return word;
}

TEST(the_line_with_a_place_for_the_name_is_whole)
{
        const char *word = make_long_word("", 5000);

        cli_run("run -- sh -c $LONG end");
        cli_failed(125, phrase("the name of the lock is missing: expected dlockctl run NAME -- sh -c %s end", word));
}

TEST(the_arguments_of_an_advised_command_are_whole)
{
        const char *word = make_long_word("", 5000);
        int file = memfd_create("stdout", MFD_CLOEXEC), former = dup(STDOUT_FILENO);
        char line[8192] = "";

        ck_assert(fflush(stdout) == 0 && dup2(file, STDOUT_FILENO) >= 0);
        suggest_print_arguments(word, (const char *[]){ "--reason", "it hangs", NULL }, "-db");
        ck_assert(fflush(stdout) == 0 && dup2(former, STDOUT_FILENO) >= 0);
        ck_assert_int_gt(pread(file, line, sizeof(line) - 1, 0), 0);
        ck_assert(strcmp(line, phrase(" --server %s --reason 'it hangs' -- -db\n", word)) == 0);
        ck_assert(close(file) == 0 && close(former) == 0);
}

TEST(a_command_that_no_unit_can_hold_is_refused)
{
        (void)make_long_word("", 32768);
        cli_run("job add --print x @daily -- echo $LONG");
        cli_failed(2, "the command is too long: put it into a script");
}

TEST(a_line_for_the_shell_is_measured_before_its_program_is_checked)
{
        (void)make_long_word("no-such-program ", 32768);
        cli_run("job add --print x @daily -- \"$LONG\"");
        cli_failed(2, "the command is too long: put it into a script");
}
