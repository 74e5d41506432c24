/* What a stranger may send to a node, and what somebody between two nodes may change. An input that begins with 0 has
 * changes of a conversation: three bytes each, the place and what to flip there. Any other input is what a listening
 * node receives first. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "net/tls.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const char message[] = "a message between two nodes";

static void must(bool condition)
{
        if (!condition)
                abort();
}

static const struct tls_key *own_key(void)
{
        static struct tls_key *key;
        char directory[] = "/tmp/dlock-fuzz-XXXXXX", path[sizeof(directory) + 4];

        if (key)
                return key;
        must(mkdtemp(directory));
        (void)snprintf(path, sizeof(path), "%s/key", directory);
        must(tls_key_create(path, &key) == 0);
        must(unlink(path) == 0 && rmdir(directory) == 0);
        return key;
}

static void receive_first(const uint8_t *data, size_t size)
{
        struct tls *tls = tls_new(own_key(), false);
        struct bytes plain = { 0 }, wire = { 0 };
        struct digest key;

        (void)tls_take(tls, data, size, &plain, &wire);
        must(plain.size == 0 && !tls_peer(tls, &key));
        bytes_done(&plain);
        bytes_done(&wire);
        tls_free(tls);
}

/* passed: bytes of the conversation before these. */
static void change(struct bytes *wire, size_t passed, const uint8_t *changes, size_t size)
{
        for (size_t i = 0; i + 3 <= size; i += 3) {
                size_t place = changes[i] | (size_t)changes[i + 1] << 8;

                if (place >= passed && place - passed < wire->size)
                        wire->data[place - passed] ^= changes[i + 2];
        }
}

static void converse(const uint8_t *changes, size_t size)
{
        struct tls *ends[2] = { tls_new(own_key(), true), tls_new(own_key(), false) };
        struct bytes plain[2] = { 0 }, wire[2] = { 0 };
        size_t passed = 0;
        int r = tls_take(ends[0], NULL, 0, &plain[0], &wire[0]);

        for (int end = 0; end < 2; end++)
                tls_put(ends[end], message, sizeof(message), &wire[end]);
        for (int end = 1; r == 0 && wire[0].size + wire[1].size > 0; end = !end) {
                struct bytes *received = &wire[!end];

                change(received, passed, changes, size);
                passed += received->size;
                r = tls_take(ends[end], received->data, received->size, &plain[end], &wire[end]);
                bytes_clear(received);
        }
        for (int end = 0; end < 2; end++) {
                must(plain[end].size == 0 ||
                     (plain[end].size == sizeof(message) && memcmp(plain[end].data, message, sizeof(message)) == 0));
                must(size >= 3 || plain[end].size > 0);
                bytes_done(&plain[end]);
                bytes_done(&wire[end]);
                tls_free(ends[end]);
        }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
        if (size > 0 && data[0] == 0)
                converse(data + 1, size - 1);
        else
                receive_first(data, size);
        return 0;
}
