/* invite_code.h - the code that lets a host join, as people type it: "K7Q4M-2XPRD-9TFHB-W3NCE-5JVA8-6HZ1T-XBJ". */
#pragma once

#include <stdbool.h>
#include <stdint.h>

/* 80 bits each: too many to guess or to forge, and few enough to read out on the phone. */
#define INVITE_KEY_BYTES 10
#define INVITE_SECRET_BYTES 10

struct invite_code {
        uint8_t key[INVITE_KEY_BYTES]; /* the first bytes of the inviting node's key */
        uint8_t secret[INVITE_SECRET_BYTES];
};

/* 33 characters, six dashes and the zero. */
#define INVITE_CODE_TEXT_BYTES 40

/* Returns buffer. */
char *invite_code_format(const struct invite_code *code, char buffer[INVITE_CODE_TEXT_BYTES]);
/* Spaces, dashes and upper or lower case don't matter, and O, I and L are read as 0 and 1. False: it was mistyped. */
bool invite_code_parse(const char *text, struct invite_code *ret_code);
