/* test_message.h - sends a test message by the same path as a real one: the same systemd unit, user and sandbox.
 *
 * The alarm sends its messages through "programs", such as mail. A test takes two processes, which talk through files
 * in the alarm's state directory:
 *
 * 1. "dlockctl alarm" writes a request, starts dlock-alarm.service, and waits for its end.
 * 2. That unit deletes the request, runs the programs, and writes their results.
 * 3. "dlockctl alarm" prints these results.
 *
 * Each int is an exit status: EXIT_YES, or another one after the failure was printed. No function here exits. */
#pragma once

#include "dlockctl/tool.h"

/* Says which command asks for the test. It only decides the field "changed" of the JSON. */
enum test_occasion {
        TEST_ON_DEMAND,     /* "alarm test" */
        TEST_OF_NEW_SETUP,  /* "alarm add" has changed something */
        TEST_OF_SAME_SETUP, /* "alarm add" has changed nothing, but still owes a test */
};

/* Takes the steps 1 and 3 for one program, or for all if "program" is NULL. */
int test_message_ask(const struct tool *tool, const char *program, enum test_occasion occasion);
/* Takes step 2, if there is a request. */
void test_message_serve(void);

/* "alarm add" owes a test message until one was sent. So a repetition does not hide that the first test has failed. */
int test_message_mark_owed(const char *program);
void test_message_clear_owed(const char *program);
bool test_message_is_owed(const char *program);
