/* variables_host.h - reads /etc/environment and /etc/default/locale as pam_env(8) does for logins and cron.
 *
 * These files are not written for dlock, so no line in them is wrong. The syntax is that of neither a shell nor
 * systemd:
 *
 *   the line             gives
 *   export A=$B:~/a\b    $B:~/a\b      nothing is expanded or escaped
 *   A="one" "two"        one" "two     a first quote goes, and then a last one too
 *   A="one#two"          one           each # begins a comment
 *   A                    no A          it deletes the variable
 *   A = 1                nothing       any other line is skipped
 *
 * A backslash at the end of a line continues it, as in Debian 13. Debian 12 keeps the indent of the next line. Unlike
 * pam_env, this reader drops a byte order mark and the CR of CRLF.
 *
 * All strings are phrases (base/phrase.h). No remark shows a part of the file, which may have passwords. */
#pragma once

#include <stddef.h>

struct host_line {
        const char *path;
        unsigned number;
        const char *name;   /* nullptr if the line is skipped, or a later one sets or deletes its variable */
        const char *value;  /* any bytes; valid only with a name */
        const char *remark; /* nullptr, or why the line may not do what its author meant */
};

/* The lines of one or more files, without comments. It begins as all zero. */
struct host_lines {
        struct host_line *all;
        size_t count, capacity;
};

/* Appends the lines of a file. Returns 0, or the error of variables_file_load(). The path must outlive the lines. */
int variables_host_read(const char *path, struct host_lines *lines);
void variables_host_done(struct host_lines *lines);
