/* suite.h - the tests of a program. Each test registers itself, and suite.c runs them in the order of the file. */
#pragma once

#include <check.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "difference.h"

/* The block after this runs before main, in the order of the lines. Priorities up to 100 are the compiler's. */
#define AT_START AT_START_OF(__LINE__)
#define AT_START_OF(line) AT_START_NAMED(line)
#define AT_START_NAMED(line) __attribute__((constructor(101 + (line)))) static void at_start_##line(void)

/* A test that runs once for each _i with from <= _i < to. title_of(_i) is the name by which CASE chooses one of these runs. */
#define TEST_TITLED_LOOP(name, from, to, title_of) \
        static const TTest *name; \
        AT_START { suite_add_test(name, from, (int)(to), title_of); } \
        START_TEST(name)
/* The same, and CASE chooses a run as NAME:_i. */
#define TEST_LOOP(name, from, to) TEST_TITLED_LOOP(name, from, to, NULL)
#define TEST(name) TEST_LOOP(name, 0, 1)

/* These functions run before and after each test below, up to the next fixture. They may be NULL. */
#define FIXTURE(set_up, tear_down) \
        AT_START { tcase_add_checked_fixture(suite_new_case(), set_up, tear_down); }
/* The same, but they run once for all of these tests. */
#define SHARED_FIXTURE(set_up, tear_down) \
        AT_START { tcase_add_unchecked_fixture(suite_new_case(), set_up, tear_down); }

/* Ends a test that cannot run here, and says why. It does not count as passed. */
#define SKIP(reason) \
        do { \
                suite_skip(reason); \
                return; \
        } while (0)

void suite_skip(const char *reason);
void suite_add_test(const TTest *test, int from, int to, const char *(*title_of)(int));
TCase *suite_new_case(void);
