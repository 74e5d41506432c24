/* tls_kit.h - two keys, and two ends of a link without a network. */
#pragma once

#include "net/tls.h"

extern struct tls_key *kit_keys[2];

/* Makes the keys, in files "0" and "1" of a directory of their own. */
void kit_make_keys(void);
void kit_remove_keys(void);
/* A path in that directory; valid until the next call. */
const char *kit_path(const char *name);

/* End 0 dials. */
struct pair {
        struct tls *tls[2];
        struct bytes plain[2]; /* what each end received, decrypted */
        struct bytes wire[2];  /* what each end sent, and the other has not taken */
};

void pair_start(struct pair *pair);
void pair_done(struct pair *pair);
/* Gives an end the next bytes from the other one, at most count. What tls_take returns. */
int pair_pass(struct pair *pair, int to, size_t count);
/* Both ways, in pieces of at most count bytes, until nothing is left. Fails the test if an end does. */
void pair_pass_all(struct pair *pair, size_t count);
/* This end has received exactly that since the last call. */
void pair_expect(struct pair *pair, int end, const void *data, size_t size);
