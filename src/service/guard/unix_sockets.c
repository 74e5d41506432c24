/* unix_sockets.c - the id of a socket is "MINOR:INODE", with the numbers that stat(2) gives for its descriptor. They do
 * not refer to the disk, but to sockfs, the kernel's internal file system for all sockets. */
#include "unix_sockets.h"

#include <linux/netlink.h>
#include <linux/rtnetlink.h>
#include <linux/sock_diag.h>
#include <linux/unix_diag.h>
#include <stdint.h>
#include <sys/socket.h>
#include <sys/sysmacros.h>

static bool send_request(int fd)
{
        const struct {
                struct nlmsghdr head;
                struct unix_diag_req body;
        } request = {
                .head = { .nlmsg_len = sizeof(request),
                          .nlmsg_type = SOCK_DIAG_BY_FAMILY,
                          .nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP },
                .body = { .sdiag_family = AF_UNIX, .udiag_states = UINT32_MAX, .udiag_show = UDIAG_SHOW_VFS },
        };

        return send(fd, &request, sizeof(request), 0) >= 0;
}

/* Adds the socket of one reply, if it is bound on the file system with this number. */
static void add_if_bound(struct id_list *sockets, const struct nlmsghdr *head, dev_t number, dev_t sockfs)
{
        /* In the kernel's internal format, the low 20 bits are the minor number. */
        const uint32_t kernel_number = major(number) << 20 | minor(number);
        struct {
                struct unix_diag_msg socket;
                struct rtattr attribute; /* the file comes first, if the socket has one */
                struct unix_diag_vfs file;
        } reply;

        if (head->nlmsg_len < NLMSG_LENGTH(sizeof(reply)))
                return;
        memcpy(&reply, NLMSG_DATA(head), sizeof(reply));
        if (reply.attribute.rta_type == UNIX_DIAG_VFS && reply.file.udiag_vfs_dev == kernel_number)
                id_list_add(sockets, phrase("%u:%u", minor(sockfs), reply.socket.udiag_ino));
}

struct id_list unix_sockets_list(dev_t number)
{
        _cleanup_close_ int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_SOCK_DIAG);
        struct nlmsghdr buffer[2048];
        struct stat own_socket; /* tells the device number of sockfs */
        struct id_list sockets = { 0 };
        ssize_t size;

        if (fd < 0 || fstat(fd, &own_socket) < 0 || !send_request(fd))
                return sockets;
        while ((size = recv(fd, buffer, sizeof(buffer), 0)) > 0) {
                for (struct nlmsghdr *head = buffer; NLMSG_OK(head, (size_t)size); head = NLMSG_NEXT(head, size)) {
                        if (head->nlmsg_type != SOCK_DIAG_BY_FAMILY)
                                return sockets; /* this is the end of the list, or an error */
                        add_if_bound(&sockets, head, number, own_socket.st_dev);
                }
        }
        return sockets;
}

bool unix_sockets_have(struct id_list sockets, const struct statx *status)
{
        return S_ISSOCK(status->stx_mode) && status->stx_dev_major == 0 &&
               id_list_has(sockets, phrase("%u:%u", status->stx_dev_minor, (unsigned)status->stx_ino));
}
