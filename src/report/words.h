/* words.h - durations, times and words of a shell, as phrases. */
#pragma once

#include <stdint.h>

#include "base/phrase.h"

/* "0.3 s", "90 s", "2 min 5 s", "3 h 20 min", "2 d 4 h" */
const char *words_duration(uint64_t ms);
/* Local time: "2026-11-02 02:30:00"; "-" if it has no date. */
const char *words_time(uint64_t wall_ms);
/* For advice that people paste: bash, dash, zsh and fish all read the result as this one word. It has only visible
 * characters, so a message shows it unchanged. "a", U+200B, "b" becomes 'a'"$(printf '\342\200\213')"'b'.
 * quoted() in web/page/text.js does the same. */
const char *words_quote(const char *word);
/* For a line that only sh or dlock's own parser reads, such as one of a table of jobs. Each byte stays as it is. */
const char *words_quote_for_file(const char *word);

/* The first two for code that has no phrases. They return buffer. */
const char *tool_duration(uint64_t ms, char buffer[48]);
const char *tool_time(uint64_t wall_ms, char buffer[48]);
