/* Which links between nodes are encrypted, and who gets none. */
#include <check.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>

#include "base/cleanup.h"
#include "unit/hub_kit.h"
#include "unit/suite.h"

#define WRONG_KEY "its key is not the expected one"
#define NO_TLS "it does not answer with TLS"

static void learn_both_keys(void)
{
        learn_key(0, 1);
        learn_key(1, 0);
}

/* --- members --- */

static bool until_encrypted(unsigned step)
{
        (void)step;
        return are_encrypted() && nodes[0].received > 0 && nodes[1].received > 0;
}

TEST(members_that_know_each_others_keys_dial_each_other_at_once_and_encrypt)
{
        start_nodes(2);
        learn_both_keys();
        play(until_encrypted, 1);
        ck_assert(digest_equal(&nodes[0].proof.key, tls_key_digest(nodes[1].key)));
        ck_assert(digest_equal(&nodes[1].proof.key, tls_key_digest(nodes[0].key)));
        stop_nodes();
}

static bool until_key_is_refused(unsigned step)
{
        (void)step;
        return is_logged(WRONG_KEY);
}

TEST(a_node_with_another_key_than_the_members_hears_not_even_a_hello)
{
        start_nodes(2);
        nodes[1].dials = false;
        nodes[0].keys[1] = *tls_key_digest(nodes[0].key);
        play(until_key_is_refused, 1);
        ck_assert_uint_eq(nodes[1].hellos, 0);
        ck_assert_uint_eq(nodes[0].ups + nodes[1].ups, 0);
        stop_nodes();
}

static bool lose_disk(unsigned step)
{
        switch (step) {
        case 0:
                nodes[1].dials = false;
                peer_hub_set_self(
                        nodes[1].hub,
                        &(struct peer_hello){ .level = 1, .incarnation = { .bytes = { 9 } }, .name = "node-1" });
                nodes[0].keys[1] = *tls_key_digest(nodes[0].key);
                return true;
        case 1:
                return nodes[1].mistaken;
        default:
                abort();
        }
}

TEST(a_member_that_lost_its_disk_notices_that_others_expect_its_old_key)
{
        start_nodes(2);
        play(lose_disk, 2);
        stop_nodes();
}

TEST(a_plain_link_is_dialled_again_with_tls_if_the_other_end_knows_the_key)
{
        start_nodes(2);
        nodes[1].dials = false;
        learn_key(1, 0);
        play(until_encrypted, 1);
        ck_assert(!is_logged("refused"));
        stop_nodes();
}

static bool until_linked(unsigned step)
{
        (void)step;
        return are_linked();
}

TEST(links_within_a_host_are_plain_unless_the_environment_asks_for_tls)
{
        owner = OWNER_LOCAL;
        for (int always = 0; always < 2; always++) {
                if (always)
                        ck_assert_int_eq(setenv("DLOCK_TLS", "always", true), 0);
                start_nodes(2);
                learn_both_keys();
                play(until_linked, 1);
                ck_assert_int_eq(peer_hub_link_kind(nodes[0].hub, 2), always ? PEER_LINK_ENCRYPTED : PEER_LINK_LOCAL);
                ck_assert_int_eq(peer_hub_link_kind(nodes[0].hub, 3), PEER_LINK_NONE);
                ck_assert(nodes[0].proof.is_local);
                stop_nodes();
        }
}

/* Long enough for the plain links to be closed. */
static bool upgrade(unsigned step)
{
        switch (step) {
        case 0:
                return are_linked() && has_lasted(500);
        case 1:
                ck_assert_int_eq(peer_hub_link_kind(nodes[0].hub, 2), PEER_LINK_PLAIN);
                learn_both_keys();
                return true;
        case 2:
                return are_encrypted();
        case 3:
                is_quiet = has_lasted(5000);
                return is_quiet;
        case 4:
                return nodes[0].received == nodes[1].sent && nodes[1].received == nodes[0].sent;
        default:
                abort();
        }
}

TEST(a_plain_link_is_replaced_by_an_encrypted_one_and_no_message_is_lost)
{
        start_nodes(2);
        play(upgrade, 5);
        ck_assert(are_encrypted());
        for (size_t i = 0; i < 2; i++) {
                ck_assert_uint_eq(nodes[i].downs, 0);
                ck_assert_uint_gt(nodes[i].received, 500);
        }
        ck_assert(is_logged("link to node-1 is encrypted from now on"));
        stop_nodes();
}

/* Node 1 neither dials nor proves the key that node 0 knows. */
static bool expose(unsigned step)
{
        switch (step) {
        case 0:
                return are_linked();
        case 1:
                nodes[0].keys[1] = *tls_key_digest(nodes[0].key);
                return true;
        case 2:
                return nodes[0].downs > 0;
        default:
                abort();
        }
}

TEST(a_plain_link_does_not_last_when_the_member_never_proves_its_key)
{
        start_nodes(2);
        play(expose, 3);
        ck_assert(!are_linked());
        ck_assert(is_logged(WRONG_KEY));
        stop_nodes();
}

static unsigned hellos_before;

static bool remove_node(unsigned step)
{
        switch (step) {
        case 0:
                return are_encrypted();
        case 1:
                nodes[0].is_member[1] = false;
                return true;
        case 2:
                ck_assert(!has_lasted(1000));
                hellos_before = nodes[0].hellos;
                return !peer_hub_is_linked(nodes[0].hub, 2);
        case 3:
                ck_assert(!peer_hub_is_linked(nodes[0].hub, 2));
                return nodes[0].hellos > hellos_before + 2;
        default:
                abort();
        }
}

TEST(a_removed_member_is_cut_off_within_a_second_and_refused_from_then_on)
{
        start_nodes(2);
        learn_both_keys();
        play(remove_node, 4);
        ck_assert(peer_hub_is_removed_by(nodes[1].hub, 1));
        stop_nodes();
}

/* --- vouchers --- */

/* Node 0 signs for node 1, but does not know it as a member. for_node: that it says to be. */
static void start_vouched(uint64_t for_node)
{
        start_nodes(2);
        nodes[0].is_member[1] = false;
        nodes[0].heeds_vouchers = true;
        learn_key(1, 0);
        tls_vouch(nodes[0].key, nodes[1].self.cluster, for_node, tls_key_digest(nodes[1].key), &nodes[1].self.voucher);
        peer_hub_set_self(nodes[1].hub, &nodes[1].self);
}

static bool stop_heeding(unsigned step)
{
        switch (step) {
        case 0:
                return are_linked() && has_lasted(2000);
        case 1:
                nodes[0].heeds_vouchers = false;
                return true;
        case 2:
                return !peer_hub_is_linked(nodes[0].hub, 2);
        default:
                abort();
        }
}

TEST(a_node_shows_its_voucher_and_is_linked_as_long_as_that_counts)
{
        start_vouched(2);
        play(stop_heeding, 3);
        ck_assert(digest_equal(&nodes[0].proof.signer, tls_key_digest(nodes[0].key)));
        stop_nodes();
}

static bool until_judged(unsigned step)
{
        (void)step;
        return nodes[0].hellos > 0;
}

TEST(the_voucher_of_another_node_does_not_count)
{
        start_vouched(3);
        play(until_judged, 1);
        ck_assert(digest_is_null(&nodes[0].proof.signer));
        ck_assert(!are_linked());
        stop_nodes();
}

/* --- something between the hosts --- */

static struct {
        int listener, fd;
        struct loop_source *accepts, *reads;
        const struct bytes *answer; /* NULL: it closes */
        uint8_t first[3];           /* that it received */
} relay = { .fd = -1 };

static void relay_reads(void *context, uint32_t events)
{
        uint8_t buffer[4096];

        (void)context;
        (void)events;
        if (recv(relay.fd, buffer, sizeof(buffer), 0) > (ssize_t)sizeof(relay.first)) {
                memcpy(relay.first, buffer, sizeof(relay.first));
                if (relay.answer)
                        ck_assert_int_eq(send(relay.fd, relay.answer->data, relay.answer->size, MSG_NOSIGNAL),
                                         (ssize_t)relay.answer->size);
        }
        relay.reads = loop_source_free(relay.reads);
        (void)close(relay.fd);
}

static void relay_accepts(void *context, uint32_t events)
{
        (void)context;
        (void)events;
        if (relay.reads)
                return;
        relay.fd = accept(relay.listener, NULL, NULL);
        ck_assert_int_eq(loop_add_io(loop, relay.fd, EPOLLIN, relay_reads, NULL, &relay.reads), 0);
}

static bool until_relay_is_named(unsigned step)
{
        (void)step;
        return is_logged(NO_TLS);
}

TEST(who_answers_tls_with_plain_text_or_ends_it_gets_no_link_and_the_log_says_why)
{
        const struct peer_hello hello = member_hello(2);
        struct bytes welcome = { 0 };

        peer_write_hello(&welcome, PEER_WELCOME, &hello);
        for (int closes = 0; closes < 2; closes++) {
                relay.answer = closes ? NULL : &welcome;
                start_nodes(2);
                learn_key(0, 1);
                nodes[1].hub = peer_hub_free(nodes[1].hub);
                nodes[1].dials = false;
                relay.listener = listen_somewhere(nodes[2].address);
                (void)strcpy(nodes[1].address, nodes[2].address);
                ck_assert_int_eq(loop_add_io(loop, relay.listener, EPOLLIN, relay_accepts, NULL, &relay.accepts), 0);
                play(until_relay_is_named, 1);
                ck_assert_uint_eq(nodes[0].hellos, 0);
                ck_assert_uint_eq(relay.first[0], 22); /* a record of the handshake, RFC 8446 section 5.1 */
                ck_assert_uint_eq(relay.first[1], 3);
                relay.accepts = loop_source_free(relay.accepts);
                relay.reads = loop_source_free(relay.reads);
                (void)close(relay.listener);
                stop_nodes();
        }
        bytes_done(&welcome);
}

/* --- joining --- */

static bool until_join_ends(unsigned step)
{
        (void)step;
        return nodes[1].joined || nodes[1].join_end[0];
}

/* Node 1 is new, and dials node 0. pinned: whose key it expects, or NULL. */
static void join(const struct node *pinned)
{
        struct peer_pin pin = { .size = pinned ? 10 : 0 };

        if (pinned)
                memcpy(pin.bytes, tls_key_digest(pinned->key)->bytes, pin.size);
        nodes[0].dials = false;
        nodes[1].self = (struct peer_hello){ .level = 1, .incarnation = { .bytes = { 9 } }, .name = "new" };
        peer_hub_set_self(nodes[1].hub, &nodes[1].self);
        peer_hub_join(nodes[1].hub, nodes[0].address, &pin);
        play(until_join_ends, 1);
}

TEST(a_newcomer_without_a_pin_joins_on_a_plain_link_unless_it_is_refused)
{
        for (int refused = 0; refused < 2; refused++) {
                start_nodes(2);
                nodes[0].wants_tls = refused;
                join(NULL);
                ck_assert(nodes[1].joined);
                ck_assert_int_eq(digest_is_null(&nodes[1].proof.key), !refused);
                stop_nodes();
        }
}

TEST(a_newcomer_with_a_pin_speaks_only_to_the_node_whose_key_begins_with_it)
{
        start_nodes(2);
        join(&nodes[0]);
        ck_assert(nodes[1].joined);
        ck_assert(digest_equal(&nodes[1].proof.key, tls_key_digest(nodes[0].key)));
        ck_assert(digest_equal(&nodes[0].proof.key, tls_key_digest(nodes[1].key)));
        stop_nodes();

        start_nodes(2);
        join(&nodes[1]);
        ck_assert(!nodes[1].joined);
        ck_assert_ptr_nonnull(strstr(nodes[1].join_end, WRONG_KEY));
        ck_assert_uint_eq(nodes[0].hellos, 0);
        stop_nodes();
}
