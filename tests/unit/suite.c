/* suite.c - the main function of every test program.
 *
 * The variable CASE chooses one test by its name, or one run of a loop as NAME:NUMBER or by its title. */
#include "suite.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>

/* check's own 4 seconds for a test are too few under sanitizers, on a machine that does other things. */
#define TIMEOUT_SECONDS 120
#define FDS 64

static Suite *suite;
static TCase *current;
/* In shared memory, because each test is a process. */
static int *skipped;
/* The CASE of each chosen run, in the order in which they run. */
static char **cases;
static int case_count;

TCase *suite_new_case(void)
{
        if (!suite)
                suite = suite_create(program_invocation_short_name);
        current = tcase_create("tests");
        tcase_set_timeout(current, TIMEOUT_SECONDS);
        suite_add_tcase(suite, current);
        return current;
}

static void add_run(const TTest *test, int number, const char *name)
{
        const char *wanted = getenv("CASE");

        if (wanted && *wanted && strcmp(wanted, test->name) != 0 && strcmp(wanted, name) != 0)
                return;
        tcase_add_loop_test(current ? current : suite_new_case(), test, number, number + 1);
        cases = reallocarray(cases, (size_t)case_count + 1, sizeof(*cases));
        if (!cases)
                abort();
        cases[case_count++] = strdup(name);
}

void suite_add_test(const TTest *test, int from, int to, const char *(*title_of)(int))
{
        for (int number = from; number < to; number++) {
                char numbered[256];

                (void)snprintf(numbered, sizeof(numbered), "%s:%d", test->name, number);
                add_run(test, number, title_of ? title_of(number) : numbered);
        }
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

/* Prints the command that runs only this case. A program of another build, such as one with a sanitizer, is started
 * directly, because make would need the flags of that build. */
static void print_command(const char *name)
{
        static const char usual[] = "build/tests/unit_";

        printf("  run it alone: CASE='");
        for (const char *letter = name; *letter; letter++)
                if (*letter == '\'')
                        printf("'\\''");
                else
                        putchar(*letter);
        if (strncmp(program_invocation_name, usual, strlen(usual)) == 0)
                printf("' make run-unit-%s\n", program_invocation_name + strlen(usual));
        else
                printf("' %s\n", program_invocation_name);
}

/* A result of check does not tell the name of its test, but the results are in the order of the cases. That is not so
 * after a shared fixture has failed: it has one result, and its tests have none. */
static void print_commands_of_failures(SRunner *runner)
{
        TestResult **results;

        if (srunner_ntests_run(runner) != case_count)
                return;
        results = srunner_results(runner);
        for (int i = 0; i < case_count; i++)
                if (tr_rtype(results[i]) != CK_PASS)
                        print_command(cases[i]);
        free(results);
}

/* check has no result for a skipped test, so its own summary appears only together with failures. */
static int print_results(SRunner *runner)
{
        const int run = srunner_ntests_run(runner), failed = srunner_ntests_failed(runner);

        if (failed > 0 && !getenv("CK_VERBOSITY"))
                srunner_print(runner, CK_NORMAL);
        print_commands_of_failures(runner);
        if (case_count == 0)
                printf("error: %s has no test with the name in CASE\n", program_invocation_short_name);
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
