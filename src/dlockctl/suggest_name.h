/* suggest_name.h - refuses the name of a lock if it looks like another name.
 *
 * The cluster compares names byte by byte. If two clients spell a name differently without seeing it, both get "the"
 * lock. So a name must be the plainest spelling of what it shows:
 *
 *   typed               expected      because of
 *   "db "               "db"          a space at an end
 *   "d<U+200B>b"        "db"          an invisible character
 *   "my<U+00A0>db"      "my db"       a special space
 *   "cafe<U+0301>"      "caf<U+00E9>" a separate accent, which Unicode's normal form NFC joins with its letter */
#pragma once

/* Returns EXIT_YES, or EXIT_USAGE after a message. */
int suggest_check_name(const char *name);
