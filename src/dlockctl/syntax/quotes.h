/* quotes.h - writes and reads words with quotes, for crontabs and for systemd's files of variables.
 *
 * The results are phrases (base/phrase.h). */
#pragma once

/* Puts a value between double quotes. quotes_take_word() undoes that. */
const char *quotes_enclose(const char *value);

/* Returns the first word of *text, or "" at its end, and moves *text to the next word. It removes quotes and
 * backslashes as a shell does. */
char *quotes_take_word(const char **text);
