/* Who gets in while others open connections and say nothing, or too much. */
#include <check.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "base/cleanup.h"
#include "unit/hub_kit.h"
#include "unit/suite.h"

#define CLIENTS 1000

static int clients[CLIENTS];
static size_t client_count;

static int dial_from(const char *host)
{
        ck_assert_uint_lt(client_count, CLIENTS);
        clients[client_count] = connect_from(host);
        return clients[client_count++];
}

enum state { SILENT, ANSWERED, CLOSED };

static enum state state_of(int fd)
{
        uint8_t byte;
        ssize_t n = recv(fd, &byte, 1, MSG_PEEK | MSG_DONTWAIT);

        return n > 0 ? ANSWERED : n < 0 && errno == EAGAIN ? SILENT : CLOSED;
}

static size_t count(enum state state)
{
        size_t found = 0;

        for (size_t i = 0; i < client_count; i++)
                found += state_of(clients[i]) == state;
        return found;
}

static void begin(void)
{
        start_nodes(1);
        is_quiet = true;
}

static void end(void)
{
        for (size_t i = 0; i < client_count; i++)
                (void)close(clients[i]);
        stop_nodes();
}

FIXTURE(begin, end)

/* --- how many --- */

static bool crowd(unsigned step)
{
        switch (step) {
        case 0:
                for (int i = 0; i < 10; i++)
                        (void)dial_from("127.0.0.5");
                return true;
        case 1:
                return count(CLOSED) > 0 && has_lasted(100);
        case 2:
                ck_assert_uint_eq(count(SILENT), 8);
                ck_assert_int_eq(state_of(clients[0]), SILENT);
                return has_lasted(1000);
        case 3:
                (void)dial_from("127.0.0.5");
                return true;
        case 4:
                return count(CLOSED) == 3;
        default:
                abort();
        }
}

TEST(an_address_has_eight_places_and_its_oldest_connection_gives_way_after_a_second)
{
        play(crowd, 5);
        ck_assert_int_eq(state_of(clients[0]), CLOSED);
        ck_assert_int_eq(state_of(clients[10]), SILENT);
}

static struct bytes hello;
static int member;

static void flood(void)
{
        char host[32];

        for (int i = 0; i < 20; i++) {
                (void)snprintf(host, sizeof(host), "127.0.1.%d", i + 1);
                (void)dial_from(host);
        }
}

/* The hello of the member arrives 300 connections later. */
static bool flood_member(unsigned step)
{
        flood();
        switch (step) {
        case 0:
                return has_lasted(100);
        case 1:
                member = dial_from("127.0.0.7");
                return true;
        case 2:
                return has_lasted(150);
        case 3:
                say(member, hello.data, hello.size);
                return true;
        case 4:
                ck_assert_int_ne(state_of(member), CLOSED);
                return state_of(member) == ANSWERED;
        default:
                abort();
        }
}

TEST(a_flood_from_many_addresses_keeps_no_member_out)
{
        const struct peer_hello says = member_hello(2);

        nodes[1].self = says;
        peer_hub_set_host(nodes[0].hub, 2, "127.0.0.7");
        peer_write_hello(&hello, PEER_HELLO, &says);
        play(flood_member, 5);
        ck_assert_uint_eq(nodes[0].hellos, 1);
        bytes_done(&hello);
}

/* --- how much, and how long --- */

static void begin_handshake(const char *host)
{
        struct tls *tls = tls_new(nodes[0].key, true);
        struct bytes none = { 0 }, wire = { 0 };

        ck_assert_int_eq(tls_take(tls, NULL, 0, &none, &wire), 0);
        say(dial_from(host), wire.data, wire.size);
        bytes_done(&none);
        bytes_done(&wire);
        tls_free(tls);
}

static bool shake_hands(unsigned step)
{
        switch (step) {
        case 0:
                is_flushed = false;
                for (int i = 0; i < 12; i++)
                        begin_handshake(i % 2 ? "127.0.0.5" : "127.0.0.6");
                return true;
        case 1:
                return count(ANSWERED) >= 8 && has_lasted(500);
        case 2:
                ck_assert_uint_eq(count(ANSWERED), 8);
                is_flushed = true;
                return true;
        case 3:
                return count(ANSWERED) == 12;
        default:
                abort();
        }
}

/* What they say is no hello, so whoever is accepted is closed. */
static bool rush(unsigned step)
{
        char host[32];

        switch (step) {
        case 0:
                is_flushed = false;
                for (int i = 0; i < 40; i++) {
                        (void)snprintf(host, sizeof(host), "127.0.1.%d", i + 1);
                        say(dial_from(host), "\xff\xff\xff\xff\xff", 5);
                }
                return true;
        case 1:
                return count(CLOSED) >= 32 && has_lasted(500);
        case 2:
                ck_assert_uint_eq(count(CLOSED), 32);
                ck_assert_uint_eq(nodes[0].crowded, 1);
                is_flushed = true;
                return true;
        case 3:
                return count(CLOSED) == 40;
        default:
                abort();
        }
}

TEST(in_a_flood_of_connections_the_next_turn_comes_soon)
{
        play(rush, 4);
}

TEST(eight_tls_handshakes_begin_in_a_turn_and_the_others_wait_for_the_next)
{
        play(shake_hands, 4);
}

/* Without a word to the other end. */
static void reset(size_t at)
{
        const struct linger linger = { .l_onoff = 1 };

        ck_assert_int_eq(setsockopt(clients[at], SOL_SOCKET, SO_LINGER, &linger, sizeof(linger)), 0);
        ck_assert_int_eq(close(clients[at]), 0);
        clients[at] = -1;
}

/* The first eight of 127.0.0.6 have the handshakes of this turn, and the next eight have all places of 127.0.0.5. */
static bool leave_while_waiting(unsigned step)
{
        switch (step) {
        case 0:
                is_flushed = false;
                for (int i = 0; i < 8; i++)
                        begin_handshake("127.0.0.6");
                return true;
        case 1:
                return count(ANSWERED) == 8;
        case 2:
                for (int i = 0; i < 8; i++)
                        begin_handshake("127.0.0.5");
                return true;
        case 3:
                return has_lasted(100);
        case 4:
                for (size_t i = 8; i < 16; i++)
                        reset(i);
                return true;
        case 5:
                return has_lasted(100);
        case 6:
                (void)dial_from("127.0.0.5");
                return true;
        case 7:
                return has_lasted(100);
        default:
                abort();
        }
}

TEST(who_leaves_while_its_handshake_waits_is_forgotten_at_once)
{
        play(leave_while_waiting, 8);
        ck_assert_int_eq(state_of(clients[16]), SILENT);
        is_flushed = true;
}

/* The begin of a TLS hello of 128 KiB, in a record of 2,000 bytes. */
static const uint8_t long_hello[16389] = { 22, 3, 1, 7, 203, 1, 1, 255, 255, 3, 3 };

static bool speak_slowly(unsigned step)
{
        static size_t said;

        switch (step) {
        case 0:
                (void)dial_from("127.0.0.5");
                return true;
        case 1:
                ck_assert(!has_lasted(5100));
                if (state_of(clients[0]) == CLOSED)
                        return has_lasted(4900);
                if (said < 1999)
                        (void)send(clients[0], &long_hello[said++], 1, MSG_NOSIGNAL);
                return false;
        default:
                abort();
        }
}

TEST(a_stranger_has_five_seconds_to_say_hello)
{
        play(speak_slowly, 2);
}

static bool speak_long(unsigned step)
{
        switch (step) {
        case 0:
                say(dial_from("127.0.0.5"), long_hello, sizeof(long_hello));
                return true;
        case 1:
                ck_assert(!has_lasted(1000));
                return state_of(clients[0]) == CLOSED;
        default:
                abort();
        }
}

TEST(a_stranger_may_not_send_more_than_16_KiB_before_its_hello)
{
        play(speak_long, 2);
}
