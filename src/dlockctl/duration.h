/* duration.h - what a person probably meant by the value of an option that takes a duration. */
#pragma once

#include "base/value.h"
#include "tool.h"

#define DURATION_HINT_BYTES 256

/* For a value that was refused: "; did you mean --every 1d, or --at @daily?", or "". Returns hint. */
const char *duration_hint(const struct command_option *option, const char *text, char hint[DURATION_HINT_BYTES]);

/* A value that was accepted, but may not be what was meant. */
struct duration_doubt {
        char text[DURATION_HINT_BYTES]; /* "": there is none */
};

/* Notes a number without a unit, if the option is usually given in hours or days. next: the word after it, or NULL. */
void duration_doubt(const struct value *value, const char *text, const char *next, struct duration_doubt *doubt);
void duration_warn(const struct duration_doubt *doubt);
