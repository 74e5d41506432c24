/* tls.c - keys, signatures and TLS sessions, with GnuTLS.
 *
 * A session reads and writes the caller's buffers, and never a socket. tls_take splits the received bytes into TLS
 * records, and keeps an incomplete one for the next call. For each whole record it calls GnuTLS, which fetches the
 * record through on_read. Whatever GnuTLS wants to send, it passes to on_write.
 *
 * There is no certificate authority. Each node signs a certificate for its own key, only because TLS requires one. */
#include "net/tls.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <gnutls/abstract.h>
#include <gnutls/crypto.h>
#include <gnutls/gnutls.h>
#include <gnutls/x509.h>
#include <libgen.h>
#include <string.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/cleanup.h"
#include "base/os/file.h"

/* The plain text of a TLS record has at most this size (RFC 8446, section 5.1). Encryption adds at most 256 bytes
 * (section 5.2). */
#define RECORD_BYTES 16384
#define RECORD_HEADER_BYTES 5
#define RECORD_BYTES_MAX (RECORD_HEADER_BYTES + RECORD_BYTES + 256)
/* A record begins with these bytes. No record is empty, so the first byte of the body is always there. */
enum { AT_TYPE, AT_MAJOR, AT_MINOR, AT_SIZE_HIGH, AT_SIZE_LOW, AT_BODY };
#define RECORD_START_BYTES (RECORD_HEADER_BYTES + 1)
/* RFC 8446, section 5.5 allows 2^24.5 records for a key. Links stay up for weeks, so they change their keys. */
#define RECORDS_PER_KEY 65536
/* A node's handshake has about 600 bytes. The limit keeps strangers from wasting time: GnuTLS needs 40 ms for some
 * certificates of 15 KB, and 1.5 ms for 16 KB in the smallest records. */
#define HANDSHAKE_BYTES_MAX 2048
/* A key file has 119 bytes. */
#define KEY_FILE_BYTES_MAX 4096
/* The sizes of Ed25519. An encoded key ends with the public key (RFC 8410, section 4). */
#define PUBLIC_KEY_BYTES 32
#define SIGNATURE_BYTES 64
#define ENCODED_KEY_BYTES (12 + PUBLIC_KEY_BYTES)
static_assert(sizeof(struct voucher) == PUBLIC_KEY_BYTES + SIGNATURE_BYTES,
              "a voucher is a public key and a signature");

#define PRIORITIES "NONE:+VERS-TLS1.3:+AES-256-GCM:+AEAD:+ECDHE-ECDSA:+GROUP-X25519:+SIGN-EDDSA-ED25519:+CTYPE-X509"

struct tls_key {
        gnutls_privkey_t secret;
        gnutls_certificate_credentials_t credentials;
        gnutls_priority_t priorities;
        uint8_t encoded[ENCODED_KEY_BYTES];
        struct digest digest;
};

struct tls {
        gnutls_session_t session;
        struct bytes partial;    /* the beginning of a record */
        const uint8_t *received; /* during tls_take: the whole record that GnuTLS may read */
        size_t received_size;
        struct bytes *wire;     /* the caller's buffer for encrypted output, during a call */
        struct bytes held_back; /* plain text to send after the handshake */
        struct digest peer;     /* null: the handshake is not over */
        size_t handshake_bytes; /* received */
        size_t records;         /* sent with the current key */
        bool has_ended, failed;
};

/* Without this, GnuTLS reads the settings of the system before main() starts. */
#pragma GCC visibility push(default)
GNUTLS_SKIP_GLOBAL_INIT
#pragma GCC visibility pop

/* For calls that fail only without memory. */
static void require_success(int r)
{
        if (r < 0 && errno == ENOMEM)
                (void)alloc_require(NULL);
        assert(r == 0);
}

/* The system's GnuTLS settings are meant for other programs, and must not break the links. This runs before main(),
 * because another library may start GnuTLS before this file does. */
__attribute__((constructor)) static void ignore_settings(void)
{
        require_success(setenv("GNUTLS_SYSTEM_PRIORITY_FILE", "/dev/null", 1));
}

static void start_gnutls(void)
{
        static bool started;

        if (!started)
                require_success(gnutls_global_init());
        started = true;
}

static void free_private_key(gnutls_x509_privkey_t *key)
{
        gnutls_x509_privkey_deinit(*key);
}

static void free_public_key(gnutls_pubkey_t *key)
{
        gnutls_pubkey_deinit(*key);
}

static void free_certificate(gnutls_x509_crt_t *certificate)
{
        gnutls_x509_crt_deinit(*certificate);
}

static void free_secret(gnutls_datum_t *datum)
{
        if (datum->data)
                gnutls_memset(datum->data, 0, datum->size);
        gnutls_free(datum->data);
}

static gnutls_datum_t datum_of(const void *data, size_t size)
{
        return (gnutls_datum_t){ .data = (uint8_t *)(uintptr_t)data, .size = (unsigned)size };
}

/* --- keys --- */

void tls_digest(const void *data, size_t size, struct digest *ret_digest)
{
        start_gnutls();
        require_success(gnutls_hash_fast(GNUTLS_DIG_SHA256, data, size, ret_digest->bytes));
}

/* Encodes the public key, and computes the digest of that encoding. Returns false if it is no Ed25519 key. */
static bool encode_and_hash(gnutls_pubkey_t key, uint8_t ret_encoded[ENCODED_KEY_BYTES], struct digest *ret_digest)
{
        size_t size = ENCODED_KEY_BYTES;

        if (gnutls_pubkey_get_pk_algorithm(key, NULL) != GNUTLS_PK_EDDSA_ED25519 ||
            gnutls_pubkey_export(key, GNUTLS_X509_FMT_DER, ret_encoded, &size) != 0 || size != ENCODED_KEY_BYTES)
                return false;
        tls_digest(ret_encoded, size, ret_digest);
        return true;
}

static bool sign_certificate(gnutls_x509_crt_t certificate, gnutls_x509_privkey_t secret)
{
        return gnutls_x509_crt_set_key(certificate, secret) == 0 && gnutls_x509_crt_set_version(certificate, 3) == 0 &&
               gnutls_x509_crt_set_serial(certificate, "\1", 1) == 0 &&
               gnutls_x509_crt_set_activation_time(certificate, 0) == 0 &&
               gnutls_x509_crt_set_expiration_time(certificate, GNUTLS_X509_NO_WELL_DEFINED_EXPIRATION) == 0 &&
               gnutls_x509_crt_sign2(certificate, certificate, secret, GNUTLS_DIG_SHA512, 0) == 0;
}

static bool configure_key(struct tls_key *key, gnutls_x509_privkey_t secret)
{
        _cleanup_(free_certificate) gnutls_x509_crt_t certificate = NULL;
        _cleanup_(free_public_key) gnutls_pubkey_t public_key = NULL;

        return gnutls_x509_crt_init(&certificate) == 0 && sign_certificate(certificate, secret) &&
               gnutls_certificate_allocate_credentials(&key->credentials) == 0 &&
               gnutls_certificate_set_x509_key(key->credentials, &certificate, 1, secret) == 0 &&
               gnutls_priority_init(&key->priorities, PRIORITIES, NULL) == 0 &&
               gnutls_privkey_init(&key->secret) == 0 &&
               gnutls_privkey_import_x509(key->secret, secret, GNUTLS_PRIVKEY_IMPORT_COPY) == 0 &&
               gnutls_pubkey_init(&public_key) == 0 && gnutls_pubkey_import_x509(public_key, certificate, 0) == 0 &&
               encode_and_hash(public_key, key->encoded, &key->digest);
}

static int key_new(gnutls_x509_privkey_t secret, struct tls_key **ret_key)
{
        struct tls_key *key = alloc_zeroed(1, sizeof(*key));

        if (!configure_key(key, secret)) {
                tls_key_free(key);
                return -ENOMEM;
        }
        *ret_key = key;
        return 0;
}

int tls_key_load(const char *path, struct tls_key **ret_key)
{
        _cleanup_(free_private_key) gnutls_x509_privkey_t secret = NULL;
        _cleanup_close_ int fd = open(path, O_RDONLY | O_CLOEXEC);
        uint8_t text[KEY_FILE_BYTES_MAX];

        if (fd < 0)
                return -errno;
        const ssize_t size = read(fd, text, sizeof(text));
        if (size < 0)
                return -errno;
        start_gnutls();
        if (gnutls_x509_privkey_init(&secret) < 0)
                return -ENOMEM;
        const gnutls_datum_t datum = datum_of(text, (size_t)size);
        /* GnuTLS tries several formats, and returns only the last error. So only errno tells a lack of memory from a
         * damaged file. */
        errno = 0;
        const int r = gnutls_x509_privkey_import2(secret, &datum, GNUTLS_X509_FMT_PEM, NULL, 0);
        gnutls_memset(text, 0, sizeof(text));
        if (r < 0 || gnutls_x509_privkey_get_pk_algorithm(secret) != GNUTLS_PK_EDDSA_ED25519)
                return errno == ENOMEM ? -ENOMEM : -EBADMSG;
        return key_new(secret, ret_key);
}

static bool make_key(gnutls_x509_privkey_t *ret_secret, gnutls_datum_t *ret_text)
{
        return gnutls_x509_privkey_init(ret_secret) == 0 &&
               gnutls_x509_privkey_generate(*ret_secret, GNUTLS_PK_EDDSA_ED25519, 0, 0) == 0 &&
               gnutls_x509_privkey_export2_pkcs8(*ret_secret, GNUTLS_X509_FMT_PEM, NULL, GNUTLS_PKCS_PLAIN, ret_text) ==
                       0;
}

int tls_key_create(const char *path, struct tls_key **ret_key)
{
        _cleanup_(free_private_key) gnutls_x509_privkey_t secret = NULL;
        _cleanup_(free_secret) gnutls_datum_t text = { 0 };
        _cleanup_free_ char *directory = alloc_text(path, strlen(path));
        const char *slash = strrchr(path, '/');

        if (access(path, F_OK) == 0)
                return -EEXIST;
        start_gnutls();
        if (!make_key(&secret, &text))
                return -ENOMEM;
        const int r = file_replace(dirname(directory), slash ? slash + 1 : path, text.data, text.size, 0600);
        return r < 0 ? r : key_new(secret, ret_key);
}

struct tls_key *tls_key_free(struct tls_key *key)
{
        if (!key)
                return NULL;
        if (key->credentials)
                gnutls_certificate_free_credentials(key->credentials);
        gnutls_priority_deinit(key->priorities);
        gnutls_privkey_deinit(key->secret);
        free(key);
        return NULL;
}

const struct digest *tls_key_digest(const struct tls_key *key)
{
        return &key->digest;
}

/* --- vouchers --- */

/* A voucher is a signed statement that a key belongs to a node of a cluster. This function writes the bytes to sign.
 *
 * The signer also uses its key for handshakes and for its certificate, and none of those signatures may pass for a
 * voucher. The prefix ensures that: the signed data of a handshake begins with spaces, and a certificate with 0x30. */
static void write_statement(struct bytes *statement, struct id128 cluster, uint64_t node, const struct digest *key)
{
        static const char purpose[] = "dlock: this key belongs to this node of this cluster";

        bytes_put(statement, purpose, sizeof(purpose));
        id128_put(statement, cluster);
        bytes_put_u64(statement, node);
        digest_put(statement, key);
}

void tls_vouch(const struct tls_key *own, struct id128 cluster, uint64_t node, const struct digest *key,
               struct voucher *ret_voucher)
{
        _cleanup_(bytes_done) struct bytes statement = { 0 };
        gnutls_datum_t signature;

        write_statement(&statement, cluster, node, key);
        const gnutls_datum_t signed_data = datum_of(statement.data, statement.size);
        const int r = gnutls_privkey_sign_data(own->secret, GNUTLS_DIG_SHA512, 0, &signed_data, &signature);
        assert(r == 0 && signature.size == SIGNATURE_BYTES);
        memcpy(ret_voucher->bytes, own->encoded + ENCODED_KEY_BYTES - PUBLIC_KEY_BYTES, PUBLIC_KEY_BYTES);
        memcpy(ret_voucher->bytes + PUBLIC_KEY_BYTES, signature.data, SIGNATURE_BYTES);
        gnutls_free(signature.data);
}

bool tls_is_vouched(const struct voucher *voucher, struct id128 cluster, uint64_t node, const struct digest *key,
                    struct digest *ret_signer)
{
        const gnutls_datum_t raw_key = datum_of(voucher->bytes, PUBLIC_KEY_BYTES);
        const gnutls_datum_t signature = datum_of(voucher->bytes + PUBLIC_KEY_BYTES, SIGNATURE_BYTES);
        _cleanup_(free_public_key) gnutls_pubkey_t signer = NULL;
        uint8_t encoded[ENCODED_KEY_BYTES];
        _cleanup_(bytes_done) struct bytes statement = { 0 };

        start_gnutls();
        write_statement(&statement, cluster, node, key);
        const gnutls_datum_t signed_data = datum_of(statement.data, statement.size);
        return gnutls_pubkey_init(&signer) == 0 &&
               gnutls_pubkey_import_ecc_raw(signer, GNUTLS_ECC_CURVE_ED25519, &raw_key, NULL) == 0 &&
               gnutls_pubkey_verify_data2(signer, GNUTLS_SIGN_EDDSA_ED25519, 0, &signed_data, &signature) >= 0 &&
               encode_and_hash(signer, encoded, ret_signer);
}

/* --- what GnuTLS reads and writes: the buffers of the caller --- */

static ssize_t on_read(gnutls_transport_ptr_t pointer, void *buffer, size_t size)
{
        struct tls *tls = pointer;
        size_t count = MIN(size, tls->received_size);

        if (count == 0) {
                errno = EAGAIN;
                return -1;
        }
        memcpy(buffer, tls->received, count);
        tls->received += count;
        tls->received_size -= count;
        return (ssize_t)count;
}

static ssize_t on_write(gnutls_transport_ptr_t pointer, const void *data, size_t size)
{
        const struct tls *tls = pointer;

        bytes_put(tls->wire, data, size);
        return (ssize_t)size;
}

/* --- links --- */

/* No node asks for a compressed certificate (RFC 8879, section 4). GnuTLS 3.8 would refuse one too, but leaks its
 * memory. */
static int refuse_compressed_certificate(_unused_ gnutls_session_t session, _unused_ unsigned type,
                                         _unused_ unsigned when, _unused_ unsigned is_incoming,
                                         _unused_ const gnutls_datum_t *message)
{
        return GNUTLS_E_UNEXPECTED_HANDSHAKE_PACKET;
}

struct tls *tls_new(const struct tls_key *own, bool dials)
{
        struct tls *tls = alloc_zeroed(1, sizeof(*tls));
        const unsigned options = GNUTLS_NONBLOCK | GNUTLS_NO_TICKETS | GNUTLS_FORCE_CLIENT_CERT;

        require_success(gnutls_init(&tls->session, (dials ? GNUTLS_CLIENT : GNUTLS_SERVER) | options));
        require_success(gnutls_priority_set(tls->session, own->priorities));
        require_success(gnutls_credentials_set(tls->session, GNUTLS_CRD_CERTIFICATE, own->credentials));
        gnutls_certificate_server_set_request(tls->session, GNUTLS_CERT_REQUIRE);
        gnutls_session_set_keylog_function(tls->session, NULL);
        gnutls_handshake_set_hook_function(tls->session, GNUTLS_HANDSHAKE_COMPRESSED_CERTIFICATE_PKT, GNUTLS_HOOK_PRE,
                                           refuse_compressed_certificate);
        gnutls_transport_set_ptr(tls->session, tls);
        gnutls_transport_set_pull_function(tls->session, on_read);
        gnutls_transport_set_push_function(tls->session, on_write);
        return tls;
}

struct tls *tls_free(struct tls *tls)
{
        if (!tls)
                return NULL;
        gnutls_deinit(tls->session);
        bytes_done(&tls->partial);
        bytes_done(&tls->held_back);
        free(tls);
        return NULL;
}

static bool is_in_handshake(const struct tls *tls)
{
        return digest_is_null(&tls->peer);
}

static void fail_session(struct tls *tls, int error)
{
        (void)gnutls_alert_send_appropriate(tls->session, error);
        tls->failed = true;
}

/* Only the key in the certificate counts. GnuTLS has checked that the peer has the private key. */
static bool read_peer_key(const struct tls *tls, struct digest *ret_key)
{
        _cleanup_(free_public_key) gnutls_pubkey_t key = NULL;
        unsigned count = 0;
        const gnutls_datum_t *certificates = gnutls_certificate_get_peers(tls->session, &count);
        uint8_t encoded[ENCODED_KEY_BYTES];

        return count > 0 && gnutls_pubkey_init(&key) >= 0 &&
               gnutls_pubkey_import_x509_raw(key, &certificates[0], GNUTLS_X509_FMT_DER, 0) >= 0 &&
               encode_and_hash(key, encoded, ret_key);
}

static void continue_handshake(struct tls *tls)
{
        int r = gnutls_handshake(tls->session);

        if (r == GNUTLS_E_AGAIN)
                return;
        if (r == 0 && !read_peer_key(tls, &tls->peer))
                r = GNUTLS_E_CERTIFICATE_ERROR;
        if (r < 0) {
                fail_session(tls, r);
                return;
        }
        tls_put(tls, tls->held_back.data, tls->held_back.size, tls->wire);
        bytes_done(&tls->held_back);
}

static void decrypt(struct tls *tls, struct bytes *plain)
{
        /* The plain text is smaller than its record, so this much room is enough. */
        size_t size = tls->received_size;
        ssize_t count = gnutls_record_recv(tls->session, bytes_reserve(plain, size), size);

        if (count > 0)
                plain->size += (size_t)count;
        else if (count == 0)
                tls->has_ended = true;
        else if (count != GNUTLS_E_AGAIN)
                fail_session(tls, (int)count);
}

/* Checks the start of a record (RFC 8446, sections 4 and 5). The first record must be a hello or an alert. Given
 * anything else, GnuTLS would wait for the end of the message before it fails. */
static bool is_allowed_record(const struct tls *tls, const uint8_t start[RECORD_START_BYTES])
{
        enum { ALERT = 21, HANDSHAKE = 22, DATA = 23, MAJOR = 3, MINOR = 3, CLIENT_HELLO = 1, SERVER_HELLO = 2 };
        bool is_hello =
                start[AT_TYPE] == HANDSHAKE && (start[AT_BODY] == CLIENT_HELLO || start[AT_BODY] == SERVER_HELLO);

        if (!is_in_handshake(tls))
                return start[AT_TYPE] == DATA && start[AT_MAJOR] == MAJOR && start[AT_MINOR] == MINOR;
        return tls->handshake_bytes > 0 || (start[AT_MAJOR] == MAJOR && (start[AT_TYPE] == ALERT || is_hello));
}

/* Returns the size of the first record, or 0 if it is incomplete. A bad record fails the session, and also gives 0. */
static size_t check_first_record(struct tls *tls, const uint8_t *data, size_t size)
{
        size_t size_max = is_in_handshake(tls) ? HANDSHAKE_BYTES_MAX - tls->handshake_bytes : RECORD_BYTES_MAX;

        if (size < RECORD_START_BYTES)
                return 0;
        const size_t record_size = RECORD_HEADER_BYTES + (size_t)(data[AT_SIZE_HIGH] << 8 | data[AT_SIZE_LOW]);
        if (!is_allowed_record(tls, data) || record_size > size_max)
                fail_session(tls, GNUTLS_E_UNEXPECTED_PACKET);
        return tls->failed || record_size > size ? 0 : record_size;
}

/* Passes each whole record in "data" to GnuTLS. Returns the number of bytes that it has passed. */
static size_t take_records(struct tls *tls, const uint8_t *data, size_t size, struct bytes *plain)
{
        size_t taken = 0, record_size;

        while ((record_size = check_first_record(tls, data + taken, size - taken)) > 0) {
                tls->received = data + taken;
                tls->received_size = record_size;
                taken += record_size;
                if (is_in_handshake(tls)) {
                        tls->handshake_bytes += record_size;
                        continue_handshake(tls);
                } else {
                        decrypt(tls, plain);
                }
                if (tls->failed)
                        break;
        }
        tls->received_size = 0;
        return taken;
}

int tls_take(struct tls *tls, const void *data, size_t size, struct bytes *plain, struct bytes *wire)
{
        if (tls->failed)
                return -EPROTO;
        tls->wire = wire;
        if (size == 0) {
                if (is_in_handshake(tls))
                        continue_handshake(tls);
        } else if (tls->partial.size == 0) {
                size_t taken = take_records(tls, data, size, plain);

                bytes_put(&tls->partial, (const uint8_t *)data + taken, size - taken);
        } else {
                bytes_put(&tls->partial, data, size);
                bytes_drop(&tls->partial, take_records(tls, tls->partial.data, tls->partial.size, plain));
                if (tls->partial.size == 0)
                        bytes_done(&tls->partial);
        }
        return tls->failed ? -EPROTO : 0;
}

static void send_record(struct tls *tls, const uint8_t *data, size_t size)
{
        if (tls->records == RECORDS_PER_KEY) {
                tls->failed = gnutls_session_key_update(tls->session, 0) < 0;
                tls->records = 0;
        }
        tls->records++;
        tls->failed = tls->failed || gnutls_record_send(tls->session, data, size) != (ssize_t)size;
}

void tls_put(struct tls *tls, const void *data, size_t size, struct bytes *wire)
{
        if (is_in_handshake(tls)) {
                bytes_put(&tls->held_back, data, size);
                return;
        }
        tls->wire = wire;
        for (size_t done = 0; done < size && !tls->failed; done += RECORD_BYTES)
                send_record(tls, (const uint8_t *)data + done, MIN(size - done, (size_t)RECORD_BYTES));
}

bool tls_peer(const struct tls *tls, struct digest *ret_key)
{
        if (is_in_handshake(tls))
                return false;
        *ret_key = tls->peer;
        return true;
}

bool tls_has_ended(const struct tls *tls)
{
        return tls->has_ended;
}
