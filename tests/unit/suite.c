/* suite.c - the main function of every test program. */
#include "suite.h"

#include <errno.h>
#include <stdio.h>
#include <sys/mman.h>

/* check's own 4 seconds for a test are too few under sanitizers, on a machine that does other things. */
#define TIMEOUT_SECONDS 120
#define FDS 64

static Suite *suite;
static TCase *current;
/* In shared memory, because each test is a process. */
static int *skipped;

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

void suite_skip(const char *reason)
{
        (void)dprintf(STDOUT_FILENO, "skipped  %s: %s: %s\n", program_invocation_short_name, tcase_name(), reason);
        ++*skipped;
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

/* check has no result for a skipped test, so its own summary appears only together with failures. */
static int print_results(SRunner *runner)
{
        const int run = srunner_ntests_run(runner), failed = srunner_ntests_failed(runner);

        if (failed > 0 && !getenv("CK_VERBOSITY"))
                srunner_print(runner, CK_NORMAL);
        printf("%s: %d passed, %d failed", program_invocation_short_name, run - failed - *skipped, failed);
        if (*skipped > 0)
                printf(", %d skipped", *skipped);
        printf("\n");
        return run > 0 && failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}

int main(void)
{
        SRunner *runner = srunner_create(suite);
        int status;

        skipped = mmap(NULL, sizeof(*skipped), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
        if (skipped == MAP_FAILED)
                abort();
        check_set_max_msg_size(65536);
        if (srunner_fork_status(runner) == CK_FORK)
                (void)pthread_atfork(NULL, NULL, after_fork);
        srunner_run_all(runner, getenv("CK_VERBOSITY") ? CK_ENV : CK_SILENT);
        status = print_results(runner);
        srunner_free(runner);
        return status;
}
