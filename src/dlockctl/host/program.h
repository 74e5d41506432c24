/* program.h - runs another program to its end, or says why it cannot be run. */
#pragma once

/* As in a shell. */
enum program_exit {
        PROGRAM_EXIT_NOT_RUN = 126,
        PROGRAM_EXIT_NOT_FOUND = 127,
};

/* The program reads input from its standard input; NULL: nothing. dlockctl repeats its errors under its own name.
 * Its standard output becomes a phrase, which is "" if it did not start; ret_output may be NULL.
 * Returns the exit status, 128 plus the signal that ended it, or -errno if it could not be started. */
int program_run(const char *const argv[], const char *input, const char **ret_output);

/* The exit status for a program that cannot be run. problem: the errno of execve(2) or search_program. */
int program_status_of(int problem);
/* Says why the command cannot be run, and returns that status. */
int program_refuse(const char *command, int problem);
/* The same if the program is a script whose interpreter is missing. Otherwise 0. */
int program_check_interpreter(const char *program);
