/* load.c - a closed loop of clients, all in one thread: load_SERVICE SERVER CLIENTS SECONDS KIND
 *
 * own: each client acquires and releases a lock of its own, and each answer is an operation.
 * contended: all clients want the same lock, and each hand-off is an operation, from the release to the next grant.
 * plain, consistent: each client acquires a lock of its own once, and each check of it is an operation.
 *
 * Says "ready" when all clients are connected, and begins when it reads a line. So its starter can count the processor
 * time of the servers. Then prints the result as JSON. */
#include "bench/load.h"

#include <arpa/inet.h>
#include <errno.h>
#include <inttypes.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#define SECOND_NS UINT64_C(1000000000)
#define EVENTS 256
/* How often clients are called that have nothing to read: some have to send a sign of life. */
#define LOOK_MS 100

struct runner {
        struct client *client;
        uint64_t asked; /* ns */
        bool holds, is_checking;
};

struct load {
        struct runner *runners;
        unsigned count, busy; /* busy: clients that wait for an answer */
        bool is_contended, checks, is_consistent;
        uint64_t released; /* ns: contended: the last release was sent */
        uint64_t until;    /* ns: then nobody acquires any more */
        uint64_t *times;   /* ns: of each operation */
        size_t operations, room;
};

void load_fail(const char *format, ...)
{
        va_list arguments;

        va_start(arguments, format);
        (void)fputs("error: ", stderr);
        (void)vfprintf(stderr, format, arguments);
        (void)fputc('\n', stderr);
        va_end(arguments);
        exit(1);
}

int load_connect(const char *server)
{
        struct sockaddr_in address = { .sin_family = AF_INET };
        const char *colon = strrchr(server, ':');
        char host[INET_ADDRSTRLEN];
        int fd, on = 1;

        if (!colon || colon - server >= (ptrdiff_t)sizeof(host))
                load_fail("invalid server %s: expected IPV4-ADDRESS:PORT", server);
        (void)snprintf(host, sizeof(host), "%.*s", (int)(colon - server), server);
        address.sin_port = htons((uint16_t)strtoul(colon + 1, NULL, 10));
        if (inet_pton(AF_INET, host, &address.sin_addr) != 1)
                load_fail("invalid server %s: expected IPV4-ADDRESS:PORT", server);
        fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
        if (fd < 0 || connect(fd, (struct sockaddr *)&address, sizeof(address)) < 0 ||
            setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on)) < 0)
                load_fail("cannot connect to %s: %s", server, strerror(errno));
        return fd;
}

void load_send(int fd, const char *text)
{
        if (send(fd, text, strlen(text), MSG_NOSIGNAL) != (ssize_t)strlen(text))
                load_fail("cannot send: %s", strerror(errno));
}

size_t load_receive(int fd, char *buffer, size_t size, int flags)
{
        const ssize_t n = recv(fd, buffer, size, flags);

        if (n < 0 && errno == EAGAIN)
                return 0;
        if (n <= 0)
                load_fail("cannot receive: %s", n < 0 ? strerror(errno) : "the server closed the connection");
        return (size_t)n;
}

__attribute__((weak)) struct client *client_free(struct client *client)
{
        (void)close(client_get_fd(client));
        free(client);
        return NULL;
}

static uint64_t now_ns(void)
{
        struct timespec now;

        (void)clock_gettime(CLOCK_MONOTONIC, &now);
        return (uint64_t)now.tv_sec * SECOND_NS + (uint64_t)now.tv_nsec;
}

static void add_time(struct load *load, uint64_t time_ns)
{
        if (load->operations == load->room) {
                load->room = load->room ? 2 * load->room : 1 << 20;
                load->times = reallocarray(load->times, load->room, sizeof(load->times[0]));
                if (!load->times)
                        load_fail("out of memory");
        }
        load->times[load->operations++] = time_ns;
}

static void send_next_request(struct load *load, struct runner *runner, uint64_t now)
{
        load->busy++;
        runner->asked = now;
        runner->is_checking = load->checks && runner->holds && now < load->until;
        if (runner->is_checking) {
                client_check(runner->client, load->is_consistent);
        } else if (runner->holds) {
                load->released = now;
                client_release(runner->client);
        } else {
                client_acquire(runner->client);
        }
}

static void receive(struct load *load, struct runner *runner)
{
        uint64_t now;

        if (!client_receive(runner->client))
                return;
        now = now_ns();
        load->busy--;
        runner->holds = runner->is_checking || !runner->holds;
        if (now < load->until && !load->is_contended)
                add_time(load, now - runner->asked);
        else if (now < load->until && runner->holds && load->released)
                add_time(load, now - load->released);
        if (now < load->until || runner->holds)
                send_next_request(load, runner, now);
}

static void run(struct load *load, int epoll, uint64_t seconds)
{
        uint64_t now = now_ns(), look = now;
        struct epoll_event ready[EVENTS];

        load->until = now + seconds * SECOND_NS;
        for (unsigned i = 0; i < load->count; i++)
                send_next_request(load, &load->runners[i], now);
        while (load->busy > 0) {
                int count = epoll_wait(epoll, ready, EVENTS, LOOK_MS);

                for (int i = 0; i < count; i++)
                        receive(load, ready[i].data.ptr);
                if (now_ns() - look < LOOK_MS * SECOND_NS / 1000)
                        continue;
                look = now_ns();
                for (unsigned i = 0; i < load->count; i++)
                        receive(load, &load->runners[i]);
        }
}

static void connect_all(struct load *load, int epoll, const char *server)
{
        for (unsigned i = 0; i < load->count; i++) {
                struct runner *runner = &load->runners[i];
                struct epoll_event event = { .events = EPOLLIN, .data.ptr = runner };
                char lock[32];

                /* A load that has failed leaves its locks behind, so each load has its own names. */
                (void)snprintf(lock, sizeof(lock), "%d-%u", (int)getpid(), load->is_contended ? 0 : i);
                runner->client = client_new(server, lock, i, load->is_contended);
                if (epoll_ctl(epoll, EPOLL_CTL_ADD, client_get_fd(runner->client), &event) < 0)
                        load_fail("client %u: %s", i, strerror(errno));
        }
}

static int compare_times(const void *a, const void *b)
{
        const uint64_t *left = a, *right = b;

        return (*left > *right) - (*left < *right);
}

static double percentile_us(const struct load *load, size_t percent)
{
        size_t rank = (load->operations - 1) * percent / 100;

        return (double)load->times[rank] / 1000;
}

static double own_processor_seconds(void)
{
        struct rusage usage;

        (void)getrusage(RUSAGE_SELF, &usage);
        return (double)(usage.ru_utime.tv_sec + usage.ru_stime.tv_sec) +
               (double)(usage.ru_utime.tv_usec + usage.ru_stime.tv_usec) / 1e6;
}

int main(int argc, char **argv)
{
        struct load load = { 0 };
        uint64_t seconds = argc == 5 ? strtoul(argv[3], NULL, 10) : 0;
        int epoll = epoll_create1(EPOLL_CLOEXEC);
        double processor;

        load.count = argc == 5 ? (unsigned)strtoul(argv[2], NULL, 10) : 0;
        if (load.count == 0 || seconds == 0 || epoll < 0)
                load_fail("usage: load_SERVICE SERVER CLIENTS SECONDS own|contended|plain|consistent");
        load.is_contended = strcmp(argv[4], "contended") == 0;
        load.is_consistent = strcmp(argv[4], "consistent") == 0;
        load.checks = load.is_consistent || strcmp(argv[4], "plain") == 0;
        if (load.checks && !client_check)
                load_fail("this service has no checks");
        load.runners = calloc(load.count, sizeof(load.runners[0]));
        if (!load.runners)
                load_fail("out of memory");
        connect_all(&load, epoll, argv[1]);
        (void)puts("ready");
        (void)fflush(stdout);
        if (getchar() == EOF)
                load_fail("expected a line on standard input");
        processor = own_processor_seconds();
        run(&load, epoll, seconds);
        processor = own_processor_seconds() - processor;
        if (!load.times)
                load_fail("no operation was done within %" PRIu64 " s", seconds);
        qsort(load.times, load.operations, sizeof(load.times[0]), compare_times);
        (void)printf("{\"operations\": %zu, \"p50_us\": %.1f, \"p99_us\": %.1f, \"load_seconds\": %.6f}\n",
                     load.operations, percentile_us(&load, 50), percentile_us(&load, 99), processor);
        (void)fflush(stdout);
        for (unsigned i = 0; i < load.count; i++)
                client_free(load.runners[i].client);
        free(load.runners);
        free(load.times);
        return 0;
}
