/* Encryption between two ends in one process. What one end sends is a buffer, so the test can split, change or cut
 * it. */
#include <check.h>
#include <errno.h>
#include <gnutls/gnutls.h>
#include <malloc.h>
#include <openssl/kdf.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>

#include "base/cleanup.h"
#include "unit/suite.h"
#include "unit/tls_kit.h"

/* The plain text of a TLS record has at most this size (RFC 8446, section 5.1). */
#define RECORD_BYTES 16384

/* --- two nodes --- */

static void set_up(void)
{
        /* Another library may use GnuTLS first, to look up a user or a host. */
        ck_assert_int_ge(gnutls_global_init(), 0);
        kit_make_keys();
}

SHARED_FIXTURE(set_up, kit_remove_keys)

TEST(each_end_learns_the_key_of_the_other)
{
        struct digest seen;
        struct pair pair;

        pair_start(&pair);
        for (int end = 0; end < 2; end++)
                ck_assert(!tls_peer(pair.tls[end], &seen));
        pair_pass_all(&pair, SIZE_MAX);
        for (int end = 0; end < 2; end++) {
                ck_assert(tls_peer(pair.tls[end], &seen));
                ck_assert(digest_equal(&seen, tls_key_digest(kit_keys[!end])));
        }
        pair_done(&pair);
}

TEST(data_may_arrive_in_pieces_of_any_size)
{
        for (size_t count = 1; count < 200; count += count < 8 ? 1 : 37) {
                struct pair pair;

                pair_start(&pair);
                tls_put(pair.tls[0], "first", 5, &pair.wire[0]);
                tls_put(pair.tls[1], "second", 6, &pair.wire[1]);
                pair_pass_all(&pair, count);
                pair_expect(&pair, 1, "first", 5);
                pair_expect(&pair, 0, "second", 6);
                pair_done(&pair);
        }
}

/* After each byte, exactly the records that are complete were decrypted. */
TEST(nothing_waits_inside)
{
        struct pair pair;
        size_t ends[3];

        pair_start(&pair);
        pair_pass_all(&pair, SIZE_MAX);
        for (int i = 0; i < 3; i++) {
                tls_put(pair.tls[0], "twelve bytes", 12, &pair.wire[0]);
                ends[i] = pair.wire[0].size;
        }
        for (size_t taken = 1; pair.wire[0].size > 0; taken++) {
                ck_assert_int_eq(pair_pass(&pair, 1, 1), 0);
                ck_assert_uint_eq(pair.plain[1].size,
                                  (size_t)12 * (size_t)((taken >= ends[0]) + (taken >= ends[1]) + (taken >= ends[2])));
        }
        pair_done(&pair);
}

TEST(data_of_every_size_arrives)
{
        static uint8_t data[1 << 20];
        struct pair pair;

        for (size_t i = 0; i < sizeof(data); i++)
                data[i] = (uint8_t)(i * 7 + i / 251);
        pair_start(&pair);
        pair_pass_all(&pair, SIZE_MAX);
        for (size_t size = 0; size <= sizeof(data); size = size <= RECORD_BYTES ? size + 1 : size * 2) {
                tls_put(pair.tls[0], data, size, &pair.wire[0]);
                pair_pass_all(&pair, SIZE_MAX);
                pair_expect(&pair, 1, data, size);
        }
        pair_done(&pair);
}

TEST(keys_change_while_the_link_is_up)
{
        const size_t record = 1 + 5 + 1 + 16; /* a byte with its header, kind and proof */
        unsigned changes = 0;
        struct pair pair;

        pair_start(&pair);
        pair_pass_all(&pair, SIZE_MAX);
        for (unsigned i = 1; i <= 140000; i++) {
                size_t before = pair.wire[0].size;

                tls_put(pair.tls[0], "x", 1, &pair.wire[0]);
                changes += pair.wire[0].size - before > record;
                if (i % 1000 == 0)
                        pair_pass_all(&pair, SIZE_MAX);
        }
        ck_assert_uint_eq(changes, 2);
        ck_assert_uint_eq(pair.plain[1].size, 140000);
        pair_done(&pair);
}

TEST(a_link_may_end_at_any_byte)
{
        for (size_t last = 0; last < 2000; last += 97) {
                size_t left = last;
                struct pair pair;

                pair_start(&pair);
                tls_put(pair.tls[0], "first", 5, &pair.wire[0]);
                for (int end = 1; left > 0 && pair.wire[!end].size > 0; end = !end) {
                        size_t count = MIN(left, pair.wire[!end].size);

                        ck_assert_int_eq(pair_pass(&pair, end, count), 0);
                        left -= count;
                }
                for (int end = 0; end < 2; end++)
                        ck_assert_int_eq(tls_take(pair.tls[end], NULL, 0, &pair.plain[end], &pair.wire[end]), 0);
                pair_done(&pair);
        }
}

/* --- changed bytes --- */

TEST(a_changed_byte_of_a_message_ends_the_link)
{
        static const uint8_t more[70000];
        size_t size = 1;

        for (size_t place = 0; place < size; place++) {
                struct pair pair;

                pair_start(&pair);
                pair_pass_all(&pair, SIZE_MAX);
                tls_put(pair.tls[0], "message", 7, &pair.wire[0]);
                size = pair.wire[0].size;
                pair.wire[0].data[place] ^= 1;
                /* The length may have changed, and then it takes more to notice. */
                tls_put(pair.tls[0], more, sizeof(more), &pair.wire[0]);
                ck_assert_int_eq(pair_pass(&pair, 1, SIZE_MAX), -EPROTO);
                ck_assert_uint_eq(pair.plain[1].size, 0);
                ck_assert_int_eq(tls_take(pair.tls[1], "", 0, &pair.plain[1], &pair.wire[1]), -EPROTO);
                pair_done(&pair);
        }
}

/* True while there are bytes to change. */
static bool change_handshake(size_t place)
{
        bool changed = false, failed = false;
        struct pair pair;

        pair_start(&pair);
        tls_put(pair.tls[0], "message", 7, &pair.wire[0]);
        for (int end = 1; !failed && pair.wire[0].size + pair.wire[1].size > 0; end = !end) {
                struct bytes *wire = &pair.wire[!end];

                if (!changed && place < wire->size) {
                        wire->data[place] ^= 0x10;
                        changed = true;
                } else if (!changed) {
                        place -= wire->size;
                }
                failed = pair_pass(&pair, end, SIZE_MAX) < 0;
        }
        if (pair.plain[1].size > 0)
                pair_expect(&pair, 1, "message", 7);
        ck_assert_uint_eq(pair.plain[0].size, 0);
        pair_done(&pair);
        return changed;
}

TEST(a_changed_byte_of_a_handshake_never_gives_wrong_data)
{
        size_t place = 0;

        while (change_handshake(place))
                place += 5;
        ck_assert_uint_gt(place, 1000);
}

/* --- others than nodes --- */

static int expect_refused(const char *data, size_t size)
{
        struct tls *tls = tls_new(kit_keys[0], false);
        struct bytes plain = { 0 }, wire = { 0 };
        int r = tls_take(tls, data, size, &plain, &wire);

        ck_assert_uint_eq(plain.size, 0);
        bytes_done(&plain);
        bytes_done(&wire);
        tls_free(tls);
        return r;
}

TEST(what_is_no_tls_is_refused)
{
        static const char http[] = "GET / HTTP/1.1\r\nHost: dlock\r\n\r\n", zeros[64] = { 0 };

        ck_assert_int_eq(expect_refused(http, strlen(http)), -EPROTO);
        ck_assert_int_eq(expect_refused(zeros, sizeof(zeros)), -EPROTO);
}

/* A message of 16 MB would come, in small records. */
TEST(a_large_handshake_is_refused)
{
        static const uint8_t header[] = { 22, 3, 1, 0, 64 }, message[64] = { 1, 255, 255, 255 }, rest[64];
        struct tls *tls = tls_new(kit_keys[0], false);
        struct bytes record = { 0 }, plain = { 0 }, wire = { 0 };
        size_t sent = 0;

        do {
                bytes_clear(&record);
                bytes_put(&record, header, sizeof(header));
                bytes_put(&record, sent == 0 ? message : rest, sizeof(rest));
                sent += record.size;
                ck_assert_uint_lt(sent, 3000);
        } while (tls_take(tls, record.data, record.size, &plain, &wire) == 0);
        ck_assert_uint_gt(sent, 1000);
        bytes_done(&record);
        bytes_done(&plain);
        bytes_done(&wire);
        tls_free(tls);
}

TEST(a_second_handshake_is_refused)
{
        struct bytes hello = { 0 };
        struct pair pair;

        pair_start(&pair);
        bytes_put(&hello, pair.wire[0].data, pair.wire[0].size);
        pair_pass_all(&pair, SIZE_MAX);
        ck_assert_int_eq(tls_take(pair.tls[1], hello.data, hello.size, &pair.plain[1], &pair.wire[1]), -EPROTO);
        bytes_done(&hello);
        pair_done(&pair);
}

/* An end that this program did not make. */
struct stranger {
        SSL_CTX *context;
        SSL *ssl;
        BIO *in, *out;
        unsigned key_updates; /* that it received */
        struct tls *node;
        struct bytes plain, wire; /* of the node */
};

static void count_key_updates(int writes, int version, int type, const void *data, size_t size, SSL *ssl, void *context)
{
        struct stranger *stranger = context;

        (void)version;
        (void)ssl;
        if (!writes && type == SSL3_RT_HANDSHAKE && size > 0 && *(const uint8_t *)data == SSL3_MT_KEY_UPDATE)
                stranger->key_updates++;
}

static void stranger_meet(struct stranger *stranger, bool dials)
{
        stranger->ssl = SSL_new(stranger->context);
        stranger->in = BIO_new(BIO_s_mem());
        stranger->out = BIO_new(BIO_s_mem());
        SSL_set_bio(stranger->ssl, stranger->in, stranger->out);
        SSL_set_msg_callback(stranger->ssl, count_key_updates);
        SSL_set_msg_callback_arg(stranger->ssl, stranger);
        if (dials)
                SSL_set_connect_state(stranger->ssl);
        else
                SSL_set_accept_state(stranger->ssl);
        stranger->node = tls_new(kit_keys[0], !dials);
}

/* Both read and answer until neither has more to say. What the node's end of the link comes to. */
static int stranger_talk(struct stranger *stranger)
{
        bool spoke = true;
        int r = 0;

        while (r == 0 && spoke) {
                char heard[64], *data;
                long size;

                (void)SSL_read(stranger->ssl, heard, sizeof(heard));
                size = BIO_get_mem_data(stranger->out, &data);
                r = tls_take(stranger->node, data, (size_t)size, &stranger->plain, &stranger->wire);
                (void)BIO_reset(stranger->out);
                spoke = size > 0 || stranger->wire.size > 0;
                if (stranger->wire.size > 0)
                        ck_assert_int_gt(BIO_write(stranger->in, stranger->wire.data, (int)stranger->wire.size), 0);
                bytes_clear(&stranger->wire);
        }
        return r;
}

static void stranger_done(struct stranger *stranger)
{
        SSL_free(stranger->ssl);
        SSL_CTX_free(stranger->context);
        tls_free(stranger->node);
        bytes_done(&stranger->plain);
        bytes_done(&stranger->wire);
}

static const struct stranger_with {
        const char *algorithm, *from, *until;
} usual = { "ED25519", "20200101000000Z", "20400101000000Z" };

/* with NULL: it has no certificate. */
static void stranger_init(struct stranger *stranger, const struct stranger_with *with)
{
        EVP_PKEY *pkey;
        X509 *certificate;

        *stranger = (struct stranger){ .context = SSL_CTX_new(TLS_method()) };
        if (!with)
                return;
        pkey = strcmp(with->algorithm, "EC") == 0 ? EVP_PKEY_Q_keygen(NULL, NULL, "EC", "P-256")
                                                  : EVP_PKEY_Q_keygen(NULL, NULL, with->algorithm);
        certificate = X509_new();
        ck_assert(ASN1_TIME_set_string_X509(X509_getm_notBefore(certificate), with->from));
        ck_assert(ASN1_TIME_set_string_X509(X509_getm_notAfter(certificate), with->until));
        ck_assert(X509_NAME_add_entry_by_txt(X509_get_subject_name(certificate), "CN", MBSTRING_ASC,
                                             (const uint8_t *)"somebody else", -1, -1, 0));
        ck_assert(X509_set_pubkey(certificate, pkey));
        ck_assert(X509_sign(certificate, pkey, strcmp(with->algorithm, "EC") == 0 ? EVP_sha256() : NULL));
        ck_assert_int_eq(SSL_CTX_use_certificate(stranger->context, certificate), 1);
        ck_assert_int_eq(SSL_CTX_use_PrivateKey(stranger->context, pkey), 1);
        X509_free(certificate);
        EVP_PKEY_free(pkey);
}

TEST(dates_and_names_do_not_matter)
{
        static const struct stranger_with dates[] = {
                { "ED25519", "19700101000000Z", "19700102000000Z" },
                { "ED25519", "99990101000000Z", "99991231235959Z" },
        };
        struct stranger stranger;
        struct digest key;

        for (size_t i = 0; i < 2 * ARRAY_SIZE(dates); i++) {
                stranger_init(&stranger, &dates[i / 2]);
                stranger_meet(&stranger, i % 2);
                ck_assert_int_eq(stranger_talk(&stranger), 0);
                ck_assert(tls_peer(stranger.node, &key));
                stranger_done(&stranger);
        }
}

static void expect_stranger_refused(struct stranger *stranger, bool dials)
{
        struct digest key;

        stranger_meet(stranger, dials);
        ck_assert_int_eq(stranger_talk(stranger), -EPROTO);
        ck_assert(!tls_peer(stranger->node, &key));
        stranger_done(stranger);
}

TEST_LOOP(older_versions_of_tls_are_refused, 0, 2)
{
        struct stranger stranger;

        stranger_init(&stranger, &usual);
        ck_assert(SSL_CTX_set_max_proto_version(stranger.context, TLS1_2_VERSION));
        expect_stranger_refused(&stranger, _i);
}

TEST_LOOP(who_shows_no_certificate_is_refused, 0, 2)
{
        struct stranger stranger;

        stranger_init(&stranger, NULL);
        expect_stranger_refused(&stranger, _i);
}

TEST_LOOP(other_kinds_of_keys_are_refused, 0, 2)
{
        static const struct stranger_with elliptic = { "EC", "20200101000000Z", "20400101000000Z" };
        struct stranger stranger;

        stranger_init(&stranger, &elliptic);
        expect_stranger_refused(&stranger, _i);
}

TEST(a_request_for_new_keys_is_answered)
{
        struct stranger stranger;

        stranger_init(&stranger, &usual);
        stranger_meet(&stranger, true);
        ck_assert_int_eq(stranger_talk(&stranger), 0);
        ck_assert(SSL_key_update(stranger.ssl, SSL_KEY_UPDATE_REQUESTED));
        ck_assert_int_eq(SSL_write(stranger.ssl, "data", 4), 4);
        ck_assert_int_eq(stranger_talk(&stranger), 0);
        ck_assert_uint_eq(stranger.plain.size, 4);
        tls_put(stranger.node, "answer", 6, &stranger.wire);
        ck_assert_int_gt(BIO_write(stranger.in, stranger.wire.data, (int)stranger.wire.size), 0);
        bytes_clear(&stranger.wire);
        ck_assert_int_eq(stranger_talk(&stranger), 0);
        ck_assert_uint_eq(stranger.key_updates, 1);
        stranger_done(&stranger);
}

TEST(the_other_side_can_end_the_link)
{
        struct stranger stranger;

        stranger_init(&stranger, &usual);
        stranger_meet(&stranger, true);
        ck_assert_int_eq(stranger_talk(&stranger), 0);
        ck_assert(!tls_has_ended(stranger.node));
        (void)SSL_shutdown(stranger.ssl);
        ck_assert_int_eq(stranger_talk(&stranger), 0);
        ck_assert(tls_has_ended(stranger.node));
        stranger_done(&stranger);
}

/* --- a message that OpenSSL does not send --- */

static uint8_t handshake_secret[48];

/* What the client's side of a handshake is encrypted with, as NSS writes it in key logs. */
static void note_secret(const SSL *ssl, const char *line)
{
        const char *secret = strrchr(line, ' ') + 1;

        (void)ssl;
        for (size_t i = 0; strncmp(line, "CLIENT_HANDSHAKE_TRAFFIC_SECRET ", 32) == 0 && i < sizeof(handshake_secret);
             i++)
                handshake_secret[i] = (uint8_t)strtoul((char[]){ secret[2 * i], secret[2 * i + 1], 0 }, NULL, 16);
}

/* RFC 8446, section 7.3. */
static void derive(const char *label, uint8_t *ret_key, size_t size)
{
        EVP_KDF *kdf = EVP_KDF_fetch(NULL, "TLS13-KDF", NULL);
        EVP_KDF_CTX *context = EVP_KDF_CTX_new(kdf);
        OSSL_PARAM parameters[] = {
                OSSL_PARAM_utf8_string("digest", (char *)"SHA384", 6),
                OSSL_PARAM_utf8_string("mode", (char *)"EXPAND_ONLY", 11),
                OSSL_PARAM_octet_string("key", handshake_secret, sizeof(handshake_secret)),
                OSSL_PARAM_octet_string("prefix", (char *)"tls13 ", 6),
                OSSL_PARAM_octet_string("label", (char *)(uintptr_t)label, strlen(label)),
                OSSL_PARAM_END,
        };

        ck_assert_int_eq(EVP_KDF_derive(context, ret_key, size, parameters), 1);
        EVP_KDF_CTX_free(context);
        EVP_KDF_free(kdf);
}

/* The first record that a client encrypts. */
static void encrypt_first(const uint8_t *message, size_t size, struct bytes *record)
{
        const uint8_t header[] = { 23, 3, 3, (uint8_t)((size + 17) >> 8), (uint8_t)(size + 17) }, kind = 22;
        EVP_CIPHER_CTX *context = EVP_CIPHER_CTX_new();
        uint8_t key[32], iv[12];
        int count;

        derive("key", key, sizeof(key));
        derive("iv", iv, sizeof(iv));
        bytes_put(record, header, sizeof(header));
        (void)bytes_reserve(record, size + 17);
        ck_assert(EVP_EncryptInit_ex(context, EVP_aes_256_gcm(), NULL, key, iv));
        ck_assert(EVP_EncryptUpdate(context, NULL, &count, header, sizeof(header)));
        ck_assert(EVP_EncryptUpdate(context, record->data + record->size, &count, message, (int)size));
        ck_assert(EVP_EncryptUpdate(context, record->data + record->size + size, &count, &kind, 1));
        ck_assert(EVP_EncryptFinal_ex(context, record->data + record->size + size + 1, &count));
        ck_assert(EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_AEAD_GET_TAG, 16, record->data + record->size + size + 1));
        record->size += size + 17;
        EVP_CIPHER_CTX_free(context);
}

static void send_compressed_certificate(void)
{
        static const uint8_t message[1200] = { 25, 0, (1200 - 4) >> 8, (1200 - 4) & 255, 0, 1 };
        struct bytes record = { 0 };
        struct stranger stranger;
        char heard[64], *data;
        long size;

        stranger_init(&stranger, &usual);
        ck_assert(SSL_CTX_set1_groups_list(stranger.context, "X25519"));
        SSL_CTX_set_keylog_callback(stranger.context, note_secret);
        stranger_meet(&stranger, true);
        (void)SSL_read(stranger.ssl, heard, sizeof(heard));
        size = BIO_get_mem_data(stranger.out, &data);
        ck_assert_int_eq(tls_take(stranger.node, data, (size_t)size, &stranger.plain, &stranger.wire), 0);
        ck_assert_int_gt(BIO_write(stranger.in, stranger.wire.data, (int)stranger.wire.size), 0);
        (void)SSL_read(stranger.ssl, heard, sizeof(heard));
        encrypt_first(message, sizeof(message), &record);
        ck_assert_int_eq(tls_take(stranger.node, record.data, record.size, &stranger.plain, &stranger.wire), -EPROTO);
        bytes_done(&record);
        stranger_done(&stranger);
}

/* Nobody asked for one (RFC 8879, section 4). GnuTLS 3.8 would never free it. */
TEST(a_compressed_certificate_costs_no_memory)
{
        size_t before = 0;

        /* malloc keeps more and more freed blocks at first. */
        for (int i = 0; i < 200; i++) {
                if (i == 100)
                        before = mallinfo2().uordblks;
                send_compressed_certificate();
        }
        ck_assert_uint_lt(mallinfo2().uordblks, before + 100 * 1200);
}

/* --- keys --- */

TEST(a_key_is_kept_in_its_file)
{
        struct tls_key *key;
        struct stat status;

        ck_assert_int_eq(stat(kit_path("0"), &status), 0);
        ck_assert_uint_eq(status.st_mode, S_IFREG | 0600);
        ck_assert_int_eq(tls_key_load(kit_path("0"), &key), 0);
        ck_assert(digest_equal(tls_key_digest(key), tls_key_digest(kit_keys[0])));
        ck_assert(!digest_equal(tls_key_digest(key), tls_key_digest(kit_keys[1])));
        tls_key_free(key);
        ck_assert_int_eq(tls_key_create(kit_path("0"), &key), -EEXIST);
        ck_assert_int_eq(tls_key_load(kit_path("none"), &key), -ENOENT);
        ck_assert_int_eq(tls_key_create(kit_path("none/0"), &key), -ENOENT);
}

TEST(a_file_without_a_usable_key_is_refused)
{
        EVP_PKEY *elliptic = EVP_PKEY_Q_keygen(NULL, NULL, "EC", "P-256"),
                 *locked = EVP_PKEY_Q_keygen(NULL, NULL, "ED25519");
        struct tls_key *key;

        for (int kind = 0; kind < 4; kind++) {
                FILE *file = fopen(kit_path("other"), "we");

                ck_assert_ptr_nonnull(file);
                if (kind == 1)
                        ck_assert_int_ge(fputs("no key\n", file), 0);
                else if (kind == 2)
                        ck_assert(PEM_write_PrivateKey(file, elliptic, NULL, NULL, 0, NULL, NULL));
                else if (kind == 3)
                        ck_assert(PEM_write_PrivateKey(file, locked, EVP_aes_256_cbc(), (const uint8_t *)"secret", 6,
                                                       NULL, NULL));
                ck_assert_int_eq(fclose(file), 0);
                ck_assert_int_eq(tls_key_load(kit_path("other"), &key), -EBADMSG);
        }
        ck_assert_int_eq(unlink(kit_path("other")), 0);
        EVP_PKEY_free(elliptic);
        EVP_PKEY_free(locked);
}

TEST(an_unfinished_file_is_replaced)
{
        FILE *file = fopen(kit_path("late.new"), "we");
        struct tls_key *key;

        ck_assert_ptr_nonnull(file);
        ck_assert_int_eq(fclose(file), 0);
        ck_assert_int_eq(tls_key_create(kit_path("late"), &key), 0);
        tls_key_free(key);
        ck_assert_int_eq(access(kit_path("late.new"), F_OK), -1);
        ck_assert_int_eq(unlink(kit_path("late")), 0);
}

/* The example of FIPS 180-4. */
TEST(a_digest_is_sha256)
{
        char text[DIGEST_TEXT_BYTES];
        struct digest digest;

        tls_digest("abc", 3, &digest);
        ck_assert_str_eq(digest_format(&digest, text),
                         "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad");
}

/* --- vouchers --- */

static const struct id128 cluster = { { 1 } };
static const struct digest vouched = { { 2 } };

TEST(a_voucher_names_its_signer)
{
        struct voucher voucher;
        struct digest signer;

        for (int i = 0; i < 2; i++) {
                tls_vouch(kit_keys[i], cluster, 7, &vouched, &voucher);
                ck_assert(tls_is_vouched(&voucher, cluster, 7, &vouched, &signer));
                ck_assert(digest_equal(&signer, tls_key_digest(kit_keys[i])));
        }
}

TEST(a_voucher_is_for_one_key_one_node_and_one_cluster)
{
        struct voucher voucher;
        struct digest signer;

        tls_vouch(kit_keys[0], cluster, 7, &vouched, &voucher);
        ck_assert(!tls_is_vouched(&voucher, (struct id128){ { 3 } }, 7, &vouched, &signer));
        ck_assert(!tls_is_vouched(&voucher, cluster, 8, &vouched, &signer));
        ck_assert(!tls_is_vouched(&voucher, cluster, 7, tls_key_digest(kit_keys[1]), &signer));
}

/* Also if it names another signer. */
TEST(a_changed_voucher_is_refused)
{
        struct voucher voucher, other;
        struct digest signer;

        tls_vouch(kit_keys[0], cluster, 7, &vouched, &voucher);
        for (size_t i = 0; i < sizeof(voucher.bytes); i++) {
                voucher.bytes[i] ^= 1;
                ck_assert(!tls_is_vouched(&voucher, cluster, 7, &vouched, &signer));
                voucher.bytes[i] ^= 1;
        }
        tls_vouch(kit_keys[1], cluster, 7, &vouched, &other);
        memcpy(voucher.bytes, other.bytes, 32);
        ck_assert(!tls_is_vouched(&voucher, cluster, 7, &vouched, &signer));
}

/* GnuTLS reads the settings of the system when a program starts. So this program starts a second time, with settings
 * that allow no link. */
static void start_with_settings(void)
{
        static const char settings[] =
                "[overrides]\ndisabled-version = TLS1.3\n"
                "tls-disabled-cipher = AES-256-GCM\ninsecure-sig = EdDSA-Ed25519\n";
        int fd = memfd_create("settings", 0);
        char path[64];

        (void)snprintf(path, sizeof(path), "/proc/self/fd/%d", fd);
        if (write(fd, settings, strlen(settings)) == (ssize_t)strlen(settings) &&
            setenv("GNUTLS_SYSTEM_PRIORITY_FILE", path, 1) == 0)
                (void)execl("/proc/self/exe", "unit_tls", NULL);
        perror("cannot start with settings");
        exit(EXIT_FAILURE);
}

AT_START
{
        if (!getenv("GNUTLS_SYSTEM_PRIORITY_FILE"))
                start_with_settings();
}
