/* invite_code.h - the code that lets a host join, as people type it: "K7Q4M-2XPRD-9TFHB-W3NCE-5JVA8-6HZ1T-XBJ". */
#pragma once

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#include "base/digest.h"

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

/* A member can make a code for the node that replaces it, its "successor" (SAFETY.md K6). The secret of such a code is
 * not random: it has this many zero bytes, and then the first bytes of that member's key. So the request to join must
 * also be signed with that key. */
#define INVITE_ZEROS 5

/* Makes such a code. "own" is the key of the replaced member, and "asked" is that of the node that the successor
 * dials. */
static inline struct invite_code invite_code_of_successor(const struct digest *asked, const struct digest *own)
{
        struct invite_code code = { .secret = { 0 } };

        memcpy(code.key, asked->bytes, sizeof(code.key));
        memcpy(code.secret + INVITE_ZEROS, own->bytes, sizeof(code.secret) - INVITE_ZEROS);
        return code;
}

static inline bool invite_code_is_for_successor(const uint8_t secret[INVITE_SECRET_BYTES])
{
        return memcmp(secret, (const uint8_t[INVITE_ZEROS]){ 0 }, INVITE_ZEROS) == 0;
}

/* True if the secret is for the successor of the member with the key "own". */
static inline bool invite_code_replaces(const uint8_t secret[INVITE_SECRET_BYTES], const struct digest *own)
{
        return invite_code_is_for_successor(secret) &&
               memcmp(secret + INVITE_ZEROS, own->bytes, INVITE_SECRET_BYTES - INVITE_ZEROS) == 0;
}
