/* digest.h - the SHA-256 of a node's public key, or of the secret of an invite. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/bytes.h"

struct digest {
        uint8_t bytes[32];
};

/* 64 hexadecimal digits and the zero. */
#define DIGEST_TEXT_BYTES 65

bool digest_equal(const struct digest *a, const struct digest *b);
/* All zero stands for none. */
bool digest_is_null(const struct digest *digest);
/* Returns buffer. */
char *digest_format(const struct digest *digest, char buffer[DIGEST_TEXT_BYTES]);
void digest_put(struct bytes *bytes, const struct digest *digest);
void digest_get(struct bytes_reader *reader, struct digest *ret_digest);
