/* duration.h - what a person probably meant by the value of an option that takes a duration. */
#pragma once

#include "base/value.h"
#include "tool.h"

/* For a value that was refused: the phrase "; did you mean --every 1d, or --at @daily?", or "". */
const char *duration_hint(const struct command_option *option, const char *text);
/* For a value that was accepted: a warning if it has no unit, although the option usually takes hours or days.
 * Otherwise NULL. next: the word after the value, or NULL. */
const char *duration_doubt(const struct value *value, const char *text, const char *next);
