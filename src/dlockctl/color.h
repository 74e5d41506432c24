/* color.h - bad states are red on a terminal. The words say the same without the colour. */
#pragma once

/* Both print nothing if standard output is no terminal, if NO_COLOR is set and not empty, or if TERM is "dumb". */
void color_begin_bad(void);
void color_end(void);
/* As tool_print on standard output, between these two. */
void color_print_bad(const char *text);
