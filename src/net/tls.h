/* tls.h - encryption of a link between nodes, and proof of the key at its other end. The only file that names GnuTLS.
 *
 * Works on buffers and has no socket: a call processes all complete records. TLS 1.3 only. Both sides present a
 * certificate, and only its key counts. The caller must compare this key with the expected one. One thread. */
#pragma once

#include <stdbool.h>
#include <stddef.h>

#include "base/bytes.h"
#include "base/digest.h"
#include "base/id128.h"
#include "base/voucher.h"

struct tls_key; /* this node's own key, with its certificate */
struct tls;     /* one end of a link */

/* -ENOENT, -EBADMSG (the file has no Ed25519 key), or -errno. */
int tls_key_load(const char *path, struct tls_key **ret_key);
/* Makes a key and its file, with mode 0600. The file is complete and on disk, or not there. -EEXIST or -errno. */
int tls_key_create(const char *path, struct tls_key **ret_key);
/* Accepts NULL; returns NULL. */
struct tls_key *tls_key_free(struct tls_key *key);
/* The SHA-256 of the public key, as "openssl pkey -in node.key -pubout -outform DER | sha256sum" prints it. */
const struct digest *tls_key_digest(const struct tls_key *key);
/* Computes a SHA-256. */
void tls_digest(const void *data, size_t size, struct digest *ret_digest);

/* Signs that this key belongs to this node of this cluster. */
void tls_vouch(const struct tls_key *own, struct id128 cluster, uint64_t node, const struct digest *key,
               struct voucher *ret_voucher);
/* Verifies the voucher, and returns the signer's key. The caller must check that the signer may sign. */
bool tls_is_vouched(const struct voucher *voucher, struct id128 cluster, uint64_t node, const struct digest *key,
                    struct digest *ret_signer);

/* Never NULL. A side that dials must call tls_take once without data: that makes the first message. */
struct tls *tls_new(const struct tls_key *own, bool dials);
/* Accepts NULL; returns NULL. */
struct tls *tls_free(struct tls *tls);
/* Takes bytes from the network. Appends decrypted bytes to plain, and bytes to send to wire. 0, or -EPROTO: the link
 * must be closed, and wire may have the reason for the other side. */
int tls_take(struct tls *tls, const void *data, size_t size, struct bytes *plain, struct bytes *wire);
/* Encrypts data and appends it to wire. Before the handshake is over, the data is kept, and tls_take sends it then. */
void tls_put(struct tls *tls, const void *data, size_t size, struct bytes *wire);
/* The key that the other side has proved. False: the handshake is not over. */
bool tls_peer(const struct tls *tls, struct digest *ret_key);
/* The other side said that nothing more will come. */
bool tls_has_ended(const struct tls *tls);
