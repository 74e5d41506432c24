/* unlock_notice.c - "dlockctl unlock" tells the keeper of its script that a release is no loss.
 *
 * A notice is a datagram to an abstract socket: one byte for its kind, and then the name of the lock. */
#include "unlock_notice.h"

#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/os/tree_process.h"

#define ANSWER_MS 1000

static struct sockaddr_un make_address(pid_t script, uint64_t token)
{
        struct sockaddr_un address = { .sun_family = AF_UNIX };

        (void)snprintf(address.sun_path + 1, sizeof(address.sun_path) - 1, "dlock-keeper-%d-%" PRIu64, script, token);
        return address;
}

/* Returns a socket that learns who sends to it, or -1. At its first send, the kernel gives it an address. */
static int open_socket(void)
{
        _cleanup_close_ int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);

        if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_PASSCRED, &(int){ 1 }, sizeof(int)) < 0)
                return -1;
        return TAKE_FD(fd);
}

static bool send_notice(int fd, const struct sockaddr_un *address, socklen_t address_size, const char *lock,
                        enum unlock_notice notice)
{
        char text[DLOCK_NAME_MAX + 2];

        (void)snprintf(text, sizeof(text), "%c%s", (int)notice, lock);
        return sendto(fd, text, strlen(text), MSG_DONTWAIT, (const struct sockaddr *)address, address_size) > 0;
}

int unlock_notice_listen(pid_t script, uint64_t token)
{
        struct sockaddr_un address = make_address(script, token);
        _cleanup_close_ int fd = open_socket();

        if (fd < 0 || bind(fd, (struct sockaddr *)&address, sizeof(address)) < 0)
                return -1;
        return TAKE_FD(fd);
}

bool unlock_notice_receive(int fd, struct unlock_message *ret_message)
{
        struct ucred sender = { .uid = (uid_t)-1 };
        /* The credentials fill it, so the kernel passes no descriptors. */
        _Alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof(sender))];
        struct unlock_message received = { .sender = 0 };
        uint8_t notice = 0;
        struct iovec data[] = { { &notice, 1 }, { received.lock, DLOCK_NAME_MAX } };
        struct msghdr message = {
                .msg_name = &received.address,
                .msg_namelen = sizeof(received.address),
                .msg_iov = data,
                .msg_iovlen = 2,
                .msg_control = control,
                .msg_controllen = sizeof(control),
        };
        ssize_t size = recvmsg(fd, &message, MSG_DONTWAIT);
        struct cmsghdr *header = CMSG_FIRSTHDR(&message);

        if (size < 0)
                return false;
        if (header && header->cmsg_type == SCM_CREDENTIALS)
                (void)memcpy(&sender, CMSG_DATA(header), sizeof(sender));

        /* The notice of another user gets an empty name, which matches no lock. */
        const bool is_trusted = sender.uid == 0 || sender.uid == getuid();

        if (!is_trusted)
                received.lock[0] = '\0';
        received.notice = notice;
        received.sender = sender.pid;
        received.address_size = message.msg_namelen;
        *ret_message = received;
        return true;
}

void unlock_notice_answer(int fd, const struct unlock_message *question, enum unlock_notice answer)
{
        (void)send_notice(fd, &question->address, question->address_size, question->lock, answer);
}

/* Returns true if a keeper has got the notice. */
static bool send_to_keepers(int fd, const char *lock, uint64_t token, enum unlock_notice notice)
{
        bool is_sent = false;

        /* The script is an ancestor, or this very process if the shell has executed its last command without a fork. */
        for (pid_t pid = getpid(); pid > 0; pid = tree_get_parent(pid)) {
                const struct sockaddr_un address = make_address(pid, token);

                if (send_notice(fd, &address, sizeof(address), lock, notice))
                        is_sent = true;
        }
        return is_sent;
}

void unlock_notice_send(const char *lock, uint64_t token, enum unlock_notice notice)
{
        _cleanup_close_ int fd = open_socket();

        if (fd >= 0)
                (void)send_to_keepers(fd, lock, token, notice);
}

bool unlock_notice_is_early(const char *lock, uint64_t token)
{
        _cleanup_close_ int fd = open_socket();
        struct pollfd ready = { .fd = fd, .events = POLLIN };
        struct unlock_message answer;

        if (fd < 0 || !send_to_keepers(fd, lock, token, UNLOCK_ASKS))
                return false;
        if (poll(&ready, 1, ANSWER_MS) <= 0 || !unlock_notice_receive(fd, &answer))
                return false;
        return answer.notice == UNLOCK_IS_EARLY && strcmp(answer.lock, lock) == 0;
}
