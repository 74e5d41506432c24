/* gap.h - what people are told about two voters that cannot reach each other. */
#pragma once

#define GAP_TEXT_BYTES 1024

/* The addresses are those of the nodes, or "" if they are not known. Returns text. */
const char *gap_describe(const char *one, const char *one_address, const char *other, const char *other_address,
                         char text[GAP_TEXT_BYTES]);
