/* ini_text.h - finds and sets one key in the text of an ini file, and keeps all other lines, also the comments.
 *
 * A value may continue over several lines, up to the next key. For the key "join" in this text, key_line is 3,
 * next_key_line is 6, and section_line is 2:
 *
 *     1  [cluster]
 *     2  one = 1
 *     3  join = alpha,
 *     4  ; this comment stays
 *     5      beta
 *     6  two = 2 */
#pragma once

/* Lines are counted from 1. */
#define INI_TEXT_NO_LINE 0

/* Where a key is in a text. Each of the lines may be INI_TEXT_NO_LINE. */
struct ini_place {
        const char *section, *name; /* borrowed from the caller */
        unsigned key_line;
        unsigned next_key_line; /* in any section */
        unsigned section_line;  /* of the first key in the section */
};

/* The text must be a valid ini file. It is not changed. */
struct ini_place ini_text_find(char *text, const char *section, const char *name);

/* Returns a new text in which the key has this value. The caller frees it. A new key goes to the top of its section,
 * and a new section to the end of the text. Aborts if memory runs out. */
char *ini_text_set(const char *text, const struct ini_place *place, const char *value);
