/* shell.h - what can be said about a line for sh(1) without running a shell.
 *
 * The checks of a job's command use this to find usual mistakes. It is no parser: where only a shell could tell what
 * a word means, the checks skip that word. All returned strings are phrases, which nobody frees (base/phrase.h). */
#pragma once

#include <stdbool.h>

#define SHELL_BLANKS " \t\n"
/* These end a word, unless they are quoted. */
#define SHELL_DELIMITERS SHELL_BLANKS "|&;<>()"
/* If a word has one of these, only a shell knows what it means. */
#define SHELL_EXPANSIONS "$`\\\"'*?[~{#=!"

/* Returns true for the shells whose syntax is known here: "sh", "dash" and "bash". */
bool shell_is_known(const char *name);
/* Returns true for a keyword or builtin that works only inside a shell, such as "cd". "echo" is a program too. */
bool shell_is_builtin(const char *word);
/* Returns true for "./backup" and "bin/backup", but not for "backup", which is searched in PATH. */
bool shell_is_relative_path(const char *word);
bool shell_is_variable_name(const char *word);
/* Returns true if the text begins with "NAME=". */
bool shell_is_assignment(const char *text);

/* The line "dump -a | gzip" has the program "dump", and the rest "-a | gzip". */
struct shell_start {
        const char *program; /* NULL if the line is empty, or only a shell can tell */
        const char *rest;    /* points into the line */
};
struct shell_start shell_find_start(const char *line);

/* Returns the line without its comment and its final blanks, and with an "x" for each quoted or escaped character. So
 * each operator in the result is a real one: echo 'a&' & # note becomes echo 'xx' & */
const char *shell_mask_quotes(const char *line);
