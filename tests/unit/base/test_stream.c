/* Streams over a pair of sockets: what comes with their bytes, and encryption. */
#include <check.h>
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "net/stream.h"
#include "unit/suite.h"
#include "unit/tls_kit.h"

#define LIMIT 1000000

/* End 0 dials. */
static void connect_streams(struct stream streams[2])
{
        int fds[2];

        ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, fds), 0);
        for (int end = 0; end < 2; end++)
                stream_init(&streams[end], fds[end]);
}

static void close_streams(struct stream streams[2])
{
        for (int end = 0; end < 2; end++)
                stream_done(&streams[end]);
}

static void expect_unread(struct stream *stream, const char *text)
{
        size_t size;
        const uint8_t *data = stream_unread(stream, &size);

        ck_assert_uint_eq(size, strlen(text));
        ck_assert(memcmp(data, text, size) == 0);
        stream_take(stream, size);
}

/* As the loop of a node does, until neither end has more to say. */
static void turn_until_quiet(struct stream streams[2])
{
        for (int quiet = 0; quiet < 2;) {
                quiet = 0;
                for (int end = 0; end < 2; end++) {
                        ck_assert_int_eq(stream_send(&streams[end]), 0);
                        quiet += stream_receive(&streams[!end], LIMIT) == -EAGAIN;
                }
        }
}

static void connect_encrypted(struct stream streams[2])
{
        connect_streams(streams);
        for (int end = 0; end < 2; end++)
                stream_encrypt(&streams[end], tls_new(kit_keys[end], end == 0));
}

SHARED_FIXTURE(kit_make_keys, kit_remove_keys)

TEST(who_accepts_can_look_first)
{
        struct stream streams[2];
        size_t size;

        connect_streams(streams);
        stream_encrypt(&streams[0], tls_new(kit_keys[0], true));
        bytes_put(&streams[0].out, "hello", 5);
        ck_assert_int_eq(stream_send(&streams[0]), 0);

        ck_assert_int_eq(stream_receive(&streams[1], LIMIT), 1);
        ck_assert_uint_eq(stream_unread(&streams[1], &size)[1], 3);
        stream_encrypt(&streams[1], tls_new(kit_keys[1], false));
        ck_assert_uint_gt(stream_unsent(&streams[1]), 0);
        turn_until_quiet(streams);
        expect_unread(&streams[1], "hello");
        close_streams(streams);
}

TEST(messages_of_a_turn_are_one_record)
{
        struct stream streams[2];
        uint8_t record[200];

        connect_encrypted(streams);
        turn_until_quiet(streams);
        for (int i = 0; i < 10; i++)
                bytes_put(&streams[0].out, "message ", 8);
        ck_assert_uint_eq(stream_unsent(&streams[0]), 80);
        ck_assert_int_eq(stream_send(&streams[0]), 0);
        ck_assert_uint_eq(stream_unsent(&streams[0]), 0);
        /* A header of 5 bytes, the kind of the content, and 16 bytes that prove it. */
        ck_assert_int_eq(recv(streams[1].fd, record, sizeof(record), 0), 80 + 5 + 1 + 16);
        close_streams(streams);
}

TEST(large_data_arrives_and_its_memory_is_given_back)
{
        static uint8_t data[3 * LIMIT];
        struct stream streams[2];
        size_t size = 0, received = 0;

        for (size_t i = 0; i < sizeof(data); i++)
                data[i] = (uint8_t)(i * 7 + i / 251);
        connect_encrypted(streams);
        turn_until_quiet(streams);
        bytes_put(&streams[0].out, data, sizeof(data));
        ck_assert_int_eq(stream_send(&streams[0]), 0);
        ck_assert_uint_gt(stream_unsent(&streams[0]), LIMIT);
        while (received < sizeof(data)) {
                const uint8_t *unread;

                ck_assert_int_eq(stream_send(&streams[0]), 0);
                ck_assert_int_eq(stream_receive(&streams[1], LIMIT), 1);
                unread = stream_unread(&streams[1], &size);
                ck_assert(memcmp(unread, data + received, size) == 0);
                stream_take(&streams[1], size);
                received += size;
        }
        ck_assert_uint_eq(stream_unsent(&streams[0]), 0);
        ck_assert_int_eq(stream_receive(&streams[1], LIMIT), -EAGAIN);
        ck_assert_uint_le(streams[0].out.capacity + streams[0].wire.capacity + streams[1].in.capacity, 3 * 16384);
        close_streams(streams);
}

TEST(half_a_record_is_never_read)
{
        struct stream streams[2];
        uint8_t record[200];

        connect_encrypted(streams);
        turn_until_quiet(streams);
        bytes_put(&streams[0].out, "message", 7);
        ck_assert_int_eq(stream_send(&streams[0]), 0);
        ck_assert_int_eq(recv(streams[1].fd, record, sizeof(record), 0), 7 + 5 + 1 + 16);

        ck_assert_int_eq(send(streams[0].fd, record, 20, 0), 20);
        ck_assert_int_eq(shutdown(streams[0].fd, SHUT_WR), 0);
        ck_assert_int_eq(stream_receive(&streams[1], LIMIT), 1);
        expect_unread(&streams[1], "");
        ck_assert_int_eq(stream_receive(&streams[1], LIMIT), 0);
        close_streams(streams);
}

/* The first bytes are wrong, or later ones. In both cases the other side is told, and the connection reports it. */
TEST(wrong_bytes_end_the_connection)
{
        static const char wrong[] = "\x16\x03\x01\0\4none"; /* a record of 4 bytes, which are no hello */
        struct stream streams[2];
        uint8_t alert[64];

        for (int late = 0; late < 2; late++) {
                connect_streams(streams);
                ck_assert_int_gt(send(streams[0].fd, wrong, sizeof(wrong) - 1, 0), 0);
                if (!late)
                        ck_assert_int_eq(stream_receive(&streams[1], LIMIT), 1);
                stream_encrypt(&streams[1], tls_new(kit_keys[1], false));
                ck_assert_int_eq(stream_receive(&streams[1], LIMIT), -EPROTO);
                ck_assert_int_gt(recv(streams[0].fd, alert, sizeof(alert), 0), 0);
                ck_assert_uint_eq(alert[0], 21);
                close_streams(streams);
        }
}

static void send_descriptors(int fd, size_t count)
{
        union {
                struct cmsghdr header;
                char room[CMSG_SPACE(253 * sizeof(int))];
        } control = { .header = { .cmsg_len = CMSG_LEN(count * sizeof(int)),
                                  .cmsg_level = SOL_SOCKET,
                                  .cmsg_type = SCM_RIGHTS } };
        struct iovec part = { .iov_base = (char[]){ "hello" }, .iov_len = 5 };
        struct msghdr message = { .msg_iov = &part,
                                  .msg_iovlen = 1,
                                  .msg_control = &control,
                                  .msg_controllen = CMSG_SPACE(count * sizeof(int)) };

        for (size_t i = 0; i < count; i++)
                memcpy(CMSG_DATA(&control.header) + i * sizeof(int), &fd, sizeof(fd));
        ck_assert_int_eq(sendmsg(fd, &message, 0), 5);
}

static int lowest_free_descriptor(void)
{
        int fd = dup(STDERR_FILENO);

        ck_assert_int_ge(fd, 0);
        (void)close(fd);
        return fd;
}

FIXTURE(NULL, NULL)

TEST(descriptors_are_noticed_and_not_kept)
{
        static const size_t counts[] = { 1, 2, 3, 253 };
        struct stream streams[2];

        for (size_t i = 0; i < ARRAY_SIZE(counts); i++) {
                int free_before;

                connect_streams(streams);
                free_before = lowest_free_descriptor();
                bytes_put(&streams[0].out, "plain", 5);
                ck_assert_int_eq(stream_send(&streams[0]), 0);
                ck_assert_int_eq(stream_receive(&streams[1], LIMIT), 1);
                expect_unread(&streams[1], "plain");
                ck_assert(!streams[1].is_direct);

                send_descriptors(streams[0].fd, counts[i]);
                ck_assert_int_eq(stream_receive(&streams[1], LIMIT), 1);
                expect_unread(&streams[1], "hello");
                ck_assert(streams[1].is_direct);
                ck_assert_int_eq(lowest_free_descriptor(), free_before);
                close_streams(streams);
        }
}

static struct tcp_info tcp_state;

/* This replaces the function of libc. --wrap would miss it on 32 bits, where its symbol has another name. */
int getsockopt(int fd _unused_, int level, int name, void *value, socklen_t *size)
{
        ck_assert(level == IPPROTO_TCP && name == TCP_INFO && *size == sizeof(tcp_state));
        memcpy(value, &tcp_state, sizeof(tcp_state));
        return 0;
}

static bool is_stuck(uint8_t backoffs, uint32_t pause_ms, uint32_t unanswered, uint32_t silence_ms)
{
        tcp_state = (struct tcp_info){ .tcpi_backoff = backoffs,
                                       .tcpi_last_data_sent = pause_ms,
                                       .tcpi_unacked = unanswered,
                                       .tcpi_last_ack_recv = silence_ms };
        return stream_is_stuck(0);
}

/* D4. After an earlier cut, Linux can pause for 2 s and then for 4 s. */
TEST(a_link_is_stuck_if_tcp_makes_long_pauses_and_gets_no_answer)
{
        ck_assert(is_stuck(2, 0, 1, 1000));
        ck_assert(!is_stuck(2, 0, 1, 999));
        ck_assert(is_stuck(0, 1000, 1, 5000));
        ck_assert(is_stuck(1, 1000, 1, 8000));
        ck_assert(!is_stuck(1, 400, 1, 2000));
}

TEST(an_idle_link_is_not_stuck_even_on_a_slow_path)
{
        ck_assert(!is_stuck(0, 4000, 0, 4000));
        ck_assert(!is_stuck(0, 600, 1, 4000));
}
