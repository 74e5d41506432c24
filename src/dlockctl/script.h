/* script.h - lets a short command read like a script: it says lines, and a failure ends it from any depth.
 *
 * Some code must go on after a failure: to release a lock, to undo a step, or because it runs for long.
 * Such code calls tool_fail, and returns the exit status. It must not call a function that ends the command. */
#pragma once

#include <stdbool.h>

#include "base/phrase.h"

struct tool;

/* Prints a line on standard output, as tool_print_line does. */
void tool_say(const char *format, ...) _printf_(1, 2);
/* Prints "dlockctl: ..." as one line on standard error. Returns code. */
int tool_fail(int code, const char *format, ...) _printf_(2, 3);
/* The same, with an id of base/message.h, by which the journal explains the line. code 0: the program goes on. */
int tool_fail_explained(int code, const char *id, const char *format, ...) _printf_(3, 4);
#define tool_warn(...) ((void)tool_fail(0, __VA_ARGS__))
/* For a warning that many lines of a file can cause. Only the first of them gets it. */
void tool_warn_once(const char *text);
/* From now on, these lines begin with a place in the input, such as "site.jobs, line 3". NULL: with none. */
void tool_set_place(const char *text);

/* Ends the command with this exit status. No _cleanup_ function runs. */
_Noreturn void tool_exit(int code);
#define tool_die(code, ...) tool_exit(tool_fail(code, __VA_ARGS__))
/* Takes the status of a function that has printed its own message, and ends the command unless it is 0. */
void tool_require(int code);
/* The same, but a no is an answer too. True: yes. */
bool tool_is_yes(int code);

/* For main. The first names the tool of the command line. The second frees its handle, and checks that the output
 * was written. It returns the final exit status. */
void tool_begin(struct tool *tool);
int tool_finish(int code);

/* On a host with services, changes to the root directory. The working directory may be on the disk of a service, and
 * dlock-disk would end this command halfway to unmount it (ADD-ONS.md V25). Relative paths do not work afterwards. */
void tool_leave_directory(void);
