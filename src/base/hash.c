#include "base/hash.h"

#include <endian.h>
#include <string.h>

/* 2^32 divided by the golden ratio (Knuth, "The Art of Computer Programming", volume 3, section 6.4). It is odd. */
#define MULTIPLIER UINT32_C(0x9e3779b9)

static uint32_t mix_word(uint32_t hash, uint32_t word)
{
        hash = ((hash ^ word) + 1) * MULTIPLIER;
        return hash ^ (hash >> 15);
}

uint32_t hash_number(uint32_t hash, uint64_t number)
{
        return mix_word(mix_word(hash, (uint32_t)number), (uint32_t)(number >> 32));
}

uint32_t hash_bytes(uint32_t hash, const void *data, size_t size)
{
        const uint8_t *bytes = data;
        uint32_t word, tail = 0;
        size_t at = 0;

        for (; at + sizeof(word) <= size; at += sizeof(word)) {
                memcpy(&word, bytes + at, sizeof(word));
                hash = mix_word(hash, le32toh(word));
        }
        for (; at < size; at++)
                tail = tail << 8 | bytes[at];
        return mix_word(mix_word(hash, tail), (uint32_t)size);
}

uint32_t hash_text(uint32_t hash, const char *text)
{
        return hash_bytes(hash, text, strlen(text));
}

uint32_t hash_row(unsigned table, const char *key, const char *label, uint64_t number, const void *body, size_t size)
{
        uint32_t hash = hash_bytes(hash_number(0, table), body, size);

        return hash_number(hash_text(hash_text(hash, key), label), number);
}
