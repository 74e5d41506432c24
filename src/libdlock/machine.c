/* machine.c - derives an id for this machine from /etc/machine-id. The content of that file is confidential, so it
 * cannot serve as the id directly.
 *
 * The id is the HMAC-SHA256 (RFC 2104) of this library's application id, with the machine id as the key, formatted as a
 * UUID of version 4. sd_id128_get_machine_app_specific(3) gives the same result. The library does not call that
 * function, because a short command would spend half of its time loading libsystemd. */
#include <fcntl.h>
#include <sha2.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "libdlock/state.h"

/* The application id of this library. It was chosen at random. */
static const uint8_t application[16] = { 0xd8, 0x52, 0xff, 0xc6, 0x97, 0x23, 0x40, 0x09,
                                         0x95, 0x21, 0x1b, 0x76, 0xc5, 0xe7, 0xd6, 0x3d };

/* Reads the 32 hex digits of /etc/machine-id. Returns false if the file is missing or malformed, or if the id is all
 * zeros. */
static bool read_machine(uint8_t id[16])
{
        _cleanup_close_ int fd = open("/etc/machine-id", O_RDONLY | O_CLOEXEC | O_NOCTTY);
        char text[33] = "";

        if (fd < 0 || read(fd, text, 32) != 32 || strspn(text, "0123456789abcdefABCDEF") != 32 ||
            strspn(text, "0") == 32)
                return false;
        for (size_t i = 0; i < 16; i++)
                id[i] = (uint8_t)strtoul((const char[]){ text[2 * i], text[2 * i + 1], 0 }, NULL, 16);
        return true;
}

/* An HMAC consists of two hashes. Each covers the key, XORed with the byte in "pad", and then a text. */
static void hash(const uint8_t key[16], uint8_t pad, const uint8_t *text, size_t size,
                 uint8_t digest[SHA256_DIGEST_LENGTH])
{
        uint8_t block[SHA256_BLOCK_LENGTH];
        SHA2_CTX context;

        for (size_t i = 0; i < sizeof(block); i++)
                block[i] = (uint8_t)((i < 16 ? key[i] : 0) ^ pad);
        SHA256Init(&context);
        SHA256Update(&context, block, sizeof(block));
        SHA256Update(&context, text, size);
        SHA256Final(digest, &context);
}

bool machine_get_id(char text[MACHINE_ID_BYTES])
{
        uint8_t machine[16], digest[SHA256_DIGEST_LENGTH];

        if (!read_machine(machine))
                return false;
        /* 0x36 and 0x5c are the inner and the outer pad of RFC 2104. */
        hash(machine, 0x36, application, sizeof(application), digest);
        hash(machine, 0x5c, digest, sizeof(digest), digest);
        /* Set the bits that mark a UUID of version 4. */
        digest[6] = (uint8_t)((digest[6] & 0x0f) | 0x40);
        digest[8] = (uint8_t)((digest[8] & 0x3f) | 0x80);
        for (size_t i = 0; i < 16; i++)
                (void)snprintf(text + 2 * i, 3, "%02x", digest[i]);
        return true;
}
