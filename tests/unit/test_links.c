/* Which of several links to a member carries its messages. */
#include <arpa/inet.h>
#include <check.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "unit/hub_kit.h"
#include "unit/suite.h"

static int fds[2];                           /* the member's ends of both links */

static void connect_to_node(void)
{
        struct sockaddr_in address = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK),
                                       .sin_port = htons((uint16_t)strtoul(strchr(nodes[0].address, ':') + 1, NULL, 10)) };

        for (size_t i = 0; i < ARRAY_SIZE(fds); i++) {
                fds[i] = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
                ck_assert_int_eq(connect(fds[i], (struct sockaddr *)&address, sizeof(address)), 0);
        }
}

static void greet(int fd)
{
        const struct peer_hello hello = { .version_min = 1, .version_max = 1, .cluster = { .bytes = { 1 } }, .node = 2, .level = 1, .incarnation = { .bytes = { 2 } }, .name = "node-1" };
        struct bytes says = { 0 };

        peer_write_hello(&says, PEER_HELLO, &hello);
        ck_assert_int_eq(send(fd, says.data, says.size, 0), (ssize_t)says.size);
        bytes_done(&says);
}

/* The node sends a message in each round. Reads all that came. */
static bool gets_messages(int fd)
{
        uint8_t buffer[4096];
        ssize_t size = recv(fd, buffer, sizeof(buffer), MSG_DONTWAIT);

        return size > 0 && memmem(buffer, (size_t)size, "beat", 4);
}

static bool link_twice(unsigned step)
{
        switch (step) {
        case 0:
                connect_to_node();
                greet(fds[1]);
                return true;
        case 1:
                return gets_messages(fds[1]);
        case 2:                              /* the first connection is the last to greet */
                greet(fds[0]);
                return true;
        case 3:
                return gets_messages(fds[0]);
        case 4:
                (void)gets_messages(fds[1]);
                return true;
        case 5:
                ck_assert(!gets_messages(fds[1]));
                ck_assert_uint_eq(nodes[0].losses, 0);
                (void)close(fds[0]);
                return true;
        case 6:
                return gets_messages(fds[1]);
        case 7:
                ck_assert_uint_eq(nodes[0].losses, 1);
                (void)close(fds[1]);
                return true;
        case 8:
                return nodes[0].downs == 1;
        default:
                abort();
        }
}

TEST(the_newest_link_carries_all_messages_and_the_loss_of_one_is_reported)
{
        start_nodes(1);
        play(link_twice, 9);
        ck_assert_uint_eq(nodes[0].ups, 2);
        ck_assert_uint_eq(nodes[0].losses, 1);
        stop_nodes();
}
