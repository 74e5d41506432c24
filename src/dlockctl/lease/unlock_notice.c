/* unlock_notice.c - "dlockctl unlock" tells the keeper of its script that a release is no loss.
 *
 * A notice is a datagram to an abstract socket: one byte for its kind, and then the name of the lock. */
#include "unlock_notice.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/os/tree.h"

static struct sockaddr_un make_address(pid_t script, uint64_t token)
{
        struct sockaddr_un address = { .sun_family = AF_UNIX };

        (void)snprintf(address.sun_path + 1, sizeof(address.sun_path) - 1, "dlock-keeper-%d-%" PRIu64, script, token);
        return address;
}

int unlock_notice_listen(pid_t script, uint64_t token)
{
        struct sockaddr_un address = make_address(script, token);
        _cleanup_close_ int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);

        if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_PASSCRED, &(int){ 1 }, sizeof(int)) < 0 ||
            bind(fd, (struct sockaddr *)&address, sizeof(address)) < 0)
                return -1;
        return TAKE_FD(fd);
}

bool unlock_notice_receive(int fd, char lock[DLOCK_NAME_MAX + 1], enum unlock_notice *ret_notice)
{
        struct ucred sender = { .uid = (uid_t)-1 };
        /* The credentials fill it, so the kernel passes no descriptors. */
        _Alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof(sender))];
        uint8_t notice = 0;
        struct iovec data[] = { { &notice, 1 }, { lock, DLOCK_NAME_MAX } };
        struct msghdr message = {
                .msg_iov = data, .msg_iovlen = 2, .msg_control = control, .msg_controllen = sizeof(control)
        };
        ssize_t size = recvmsg(fd, &message, MSG_DONTWAIT);
        struct cmsghdr *header = CMSG_FIRSTHDR(&message);

        if (size < 0)
                return false;
        if (header && header->cmsg_type == SCM_CREDENTIALS)
                (void)memcpy(&sender, CMSG_DATA(header), sizeof(sender));

        /* The notice of another user gets an empty name, which matches no lock. */
        const bool is_trusted = sender.uid == 0 || sender.uid == getuid();

        lock[is_trusted && size > 0 ? size - 1 : 0] = 0;
        *ret_notice = notice;
        return true;
}

void unlock_notice_send(const char *lock, uint64_t token, enum unlock_notice notice)
{
        char text[DLOCK_NAME_MAX + 2];
        _cleanup_close_ int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);

        if (fd < 0)
                return;
        (void)snprintf(text, sizeof(text), "%c%s", (int)notice, lock);
        /* The script is an ancestor, or this very process if the shell has executed its last command without a fork. */
        for (pid_t pid = getpid(); pid > 0; pid = tree_get_parent(pid)) {
                struct sockaddr_un address = make_address(pid, token);

                (void)sendto(fd, text, strlen(text), MSG_DONTWAIT, (struct sockaddr *)&address, sizeof(address));
        }
}
