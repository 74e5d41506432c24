/* destination.h - makes the text of the file that tells a shipped alarm program where to send its messages.
 *
 * Both functions return EXIT_YES with a phrase in *ret_text, or EXIT_USAGE after a message. */
#pragma once

/* Makes one line with the addresses, or with "root" if there are none. NULL ends the array. */
int destination_of_addresses(char **addresses, const char **ret_text);
/* Reads a URL from the terminal or standard input. Makes a line with it, and a second one with body_format. */
int destination_read_url(const char *body_format, const char **ret_text);
