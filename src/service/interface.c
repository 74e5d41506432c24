#include "interface.h"

#include <errno.h>
#include <linux/rtnetlink.h>
#include <string.h>
#include <sys/socket.h>

#include "base/cleanup.h"

struct request {
        struct nlmsghdr header;
        struct ifaddrmsg address;
        unsigned char attributes[128];
};

static void append_attribute(struct request *request, unsigned short type, const void *data, size_t size)
{
        struct rtattr attribute = { .rta_len = (unsigned short)RTA_LENGTH(size), .rta_type = type };
        unsigned char *end = (unsigned char *)request + request->header.nlmsg_len;

        memcpy(end, &attribute, sizeof(attribute));
        memcpy(end + sizeof(attribute), data, size);
        request->header.nlmsg_len += attribute.rta_len;
}

/* Builds a request of the type RTM_NEWADDR or RTM_DELADDR. The address gets the longest prefix, /32 or /128. */
static struct request request_about(const struct floating *floating, unsigned short type)
{
        struct request request = {
                .header = { .nlmsg_len = NLMSG_LENGTH(sizeof(struct ifaddrmsg)),
                            .nlmsg_type = type,
                            .nlmsg_flags = NLM_F_REQUEST | NLM_F_ACK },
                .address = { .ifa_family = (unsigned char)floating->family,
                             .ifa_index = floating->interface,
                             .ifa_prefixlen = (unsigned char)(floating->size * 8) },
        };

        append_attribute(&request, IFA_LOCAL, floating->bytes, floating->size);
        append_attribute(&request, IFA_ADDRESS, floating->bytes, floating->size);
        return request;
}

/* Sends the request, and returns the kernel's answer, which is 0 or -errno. */
static int ask_kernel(const struct request *request)
{
        _cleanup_close_ int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE);
        struct {
                struct nlmsghdr header;
                struct nlmsgerr result;
        } answer;

        if (fd < 0 || send(fd, request, request->header.nlmsg_len, 0) < 0 || recv(fd, &answer, sizeof(answer), 0) < 0)
                return -errno;
        return answer.result.error;
}

int interface_add(const struct floating *floating, uint32_t seconds)
{
        struct request request = request_about(floating, RTM_NEWADDR);
        struct ifa_cacheinfo times = { .ifa_prefered = seconds, .ifa_valid = seconds };
        /* Only IPv6 uses these flags. Without IFA_F_NODAD, programs could not bind to the address until the kernel had
         * finished its duplicate address detection. IFA_F_NOPREFIXROUTE keeps the kernel from adding a route for the
         * address's prefix. */
        uint32_t flags = IFA_F_NODAD | IFA_F_NOPREFIXROUTE;

        request.header.nlmsg_flags |= NLM_F_CREATE | NLM_F_REPLACE;
        if (floating->family == AF_INET6) {
                append_attribute(&request, IFA_FLAGS, &flags, sizeof(flags));
                /* A preferred lifetime of 0 marks the address as deprecated. Otherwise outgoing connections, including
                 * dlock's own, would use the address as their source, and would break when it moves to another host. */
                times.ifa_prefered = 0;
        }
        append_attribute(&request, IFA_CACHEINFO, &times, sizeof(times));
        return ask_kernel(&request);
}

int interface_delete(const struct floating *floating)
{
        struct request request = request_about(floating, RTM_DELADDR);
        int r = ask_kernel(&request);

        return r == -EADDRNOTAVAIL ? 0 : r;
}

int interface_watch(void)
{
        _cleanup_close_ int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, NETLINK_ROUTE);
        struct sockaddr_nl groups = { .nl_family = AF_NETLINK, .nl_groups = RTMGRP_IPV4_IFADDR | RTMGRP_IPV6_IFADDR };

        if (fd < 0 || bind(fd, (struct sockaddr *)&groups, sizeof(groups)) < 0)
                return -errno;
        return TAKE_FD(fd);
}

bool interface_lost_address(int watch)
{
        struct nlmsghdr header;
        bool lost = false;

        while (recv(watch, &header, sizeof(header), 0) > 0)
                lost = lost || header.nlmsg_type == RTM_DELADDR;
        /* ENOBUFS means that the kernel has dropped messages, and one of them may have reported a deletion. */
        return lost || errno == ENOBUFS;
}
