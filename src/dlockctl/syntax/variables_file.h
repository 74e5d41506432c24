/* variables_file.h - reads the file with the variables of one job, such as /etc/default/dlock-job-backup.
 *
 * The syntax is that of EnvironmentFile= in systemd.exec(5). systemd skips what it does not understand, and so would
 * start a job without some of its variables. This reader skips nothing that may have been meant as a variable:
 *
 *   the file has                                       the reader gives
 *   a byte order mark, CRLF, export A=1, A="1" # why   the assignment, in a form that systemd understands
 *   Latin-1, an open quote, . other-file               a fault
 *   a value with two readings: $B, ~/a, pass\word      a fault
 *
 * All returned strings are phrases (base/phrase.h). No fault shows a part of the file, which may have passwords. */
#pragma once

#include <stdbool.h>

#define VARIABLES_FILE_BYTE_ORDER_MARK "\xef\xbb\xbf"

struct variables_file {
        const char *rest;     /* the text that has not been read */
        unsigned line_number; /* of its first line */
};

struct assignment {
        unsigned line_number;
        const char *fault; /* NULL, or what is wrong with the line. The others are then NULL */
        const char *name;
        const char *value;      /* with its quotes and backslashes */
        const char *clean_text; /* NAME=VALUE, for systemd */
};

/* Returns 0 or -errno. A text with a null byte gives -EBADMSG. The result needs no cleanup. */
int variables_file_load(const char *path, struct variables_file *ret_file);
/* Returns the number of the line that has caused -EBADMSG. */
unsigned variables_file_find_null_byte(const char *path);
/* Reads the next assignment, or the next line with a fault. Returns false at the end of the file. */
bool variables_file_next(struct variables_file *file, struct assignment *ret_assignment);

/* Returns why systemd cannot give a job this variable, or nullptr. */
const char *variables_file_judge_variable(const char *name, const char *value);
/* Returns true if systemd takes this text for UTF-8. It refuses noncharacters, such as U+FFFE. */
bool variables_file_is_utf8(const char *text);
/* text begins with a quote. Returns what follows the closing one, or NULL if there is none. */
const char *variables_file_skip_quotes(const char *text);
