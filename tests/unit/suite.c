/* suite.c - the main function of every test program. */
#include "suite.h"

#include <errno.h>

/* check's own 4 seconds for a test are too few under sanitizers, on a machine that does other things. */
#define TIMEOUT_SECONDS 120
#define FDS 64

static Suite *suite;
static TCase *current;

TCase *suite_new_case(void)
{
        if (!suite)
                suite = suite_create(program_invocation_short_name);
        current = tcase_create("tests");
        tcase_set_timeout(current, TIMEOUT_SECONDS);
        suite_add_tcase(suite, current);
        return current;
}

TCase *suite_case(void)
{
        return current ? current : suite_new_case();
}

/* A test writes its assertions to an unnamed file, which its children inherit. A child that is killed while it writes
 * there ends the runner without any result. So children write to /dev/null, and report by their exit status. */
static void after_fork(void)
{
        static bool in_test, is_checks[FDS];
        int nowhere;

        if (!in_test) {
                for (int fd = STDERR_FILENO + 1; fd < FDS; fd++) {
                        struct stat status;

                        is_checks[fd] = fstat(fd, &status) == 0 && S_ISREG(status.st_mode) && status.st_nlink == 0;
                }
                in_test = true;
                return;
        }
        nowhere = open("/dev/null", O_WRONLY | O_CLOEXEC);
        for (int fd = STDERR_FILENO + 1; fd < FDS; fd++)
                if (is_checks[fd])
                        (void)dup3(nowhere, fd, O_CLOEXEC);
        (void)close(nowhere);
}

int main(void)
{
        SRunner *runner = srunner_create(suite);
        bool passed;

        check_set_max_msg_size(65536);
        if (srunner_fork_status(runner) == CK_FORK)
                (void)pthread_atfork(NULL, NULL, after_fork);
        srunner_run_all(runner, CK_ENV);
        passed = srunner_ntests_run(runner) > 0 && srunner_ntests_failed(runner) == 0;
        srunner_free(runner);
        return passed ? EXIT_SUCCESS : EXIT_FAILURE;
}
