#include "base/digest.h"

#include <stdio.h>
#include <string.h>

#include "base/codec.h"

bool digest_equal(const struct digest *a, const struct digest *b)
{
        return memcmp(a->bytes, b->bytes, sizeof(a->bytes)) == 0;
}

bool digest_is_null(const struct digest *digest)
{
        return digest_equal(digest, &(struct digest){ 0 });
}

char *digest_format(const struct digest *digest, char buffer[DIGEST_TEXT_BYTES])
{
        for (size_t i = 0; i < sizeof(digest->bytes); i++)
                (void)snprintf(buffer + 2 * i, sizeof("ff"), "%02x", digest->bytes[i]);
        return buffer;
}

void digest_put(struct bytes *bytes, const struct digest *digest)
{
        bytes_put(bytes, digest->bytes, sizeof(digest->bytes));
}

void digest_get(struct bytes_reader *reader, struct digest *ret_digest)
{
        *ret_digest = (struct digest){ 0 };
        codec_bytes((struct codec){ .in = reader }, ret_digest->bytes, sizeof(ret_digest->bytes));
}
