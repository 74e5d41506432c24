/* load.c - a closed loop of clients, all in one thread: load_SERVICE SERVER CLIENTS SECONDS KIND
 *
 * own: each client acquires and releases a lock of its own, with a lease, and each answer is an operation.
 * unleased: the same without a lease.
 * long: the same as own, with names of 240 bytes.
 * random: the same as own, with a new random name for each acquisition.
 * reconnect: the same as own, with a new connection for each request. Only the clients of HTTP can do that.
 * fill: the clients acquire random names without a lease, and keep them. Their number stands in the place of SECONDS.
 * contended: all clients want the same lock, and each hand-off is an operation, from the release to the next grant.
 * plain, consistent: each client acquires a lock of its own once, and each check of it is an operation.
 *
 * Says "ready" when all clients are connected, and begins when it reads a line. So its starter can count the processor
 * time of the servers. Then prints the result as JSON. */
#include "bench/load.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdint.h>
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
/* How often clients are called that have nothing to read: some have to send a sign of life. Each call is a system
 * call, so a shorter time would charge a load of many clients for it. */
#define LOOK_MS 1000
/* dlock-redis puts a prefix before the name, which must still fit. */
#define LONG_NAME_BYTES 240

enum names { NAMES_OWN, NAMES_LONG, NAMES_RANDOM, NAMES_SAME };
/* A client's next step when it has its lock. */
enum then { THEN_RELEASE, THEN_KEEP, THEN_CHECK, THEN_CHECK_CONSISTENTLY };

static const struct kind {
        const char *word;
        enum names names;
        enum then then;
        bool has_lease, reconnects;
} kinds[] = {
        { "own", NAMES_OWN, THEN_RELEASE, .has_lease = true },
        { "unleased", NAMES_OWN, THEN_RELEASE, .has_lease = false },
        { "long", NAMES_LONG, THEN_RELEASE, .has_lease = true },
        { "random", NAMES_RANDOM, THEN_RELEASE, .has_lease = true },
        { "reconnect", NAMES_OWN, THEN_RELEASE, .has_lease = true, .reconnects = true },
        { "fill", NAMES_RANDOM, THEN_KEEP, .has_lease = false },
        { "contended", NAMES_SAME, THEN_RELEASE, .has_lease = true },
        { "plain", NAMES_OWN, THEN_CHECK, .has_lease = false },
        { "consistent", NAMES_OWN, THEN_CHECK_CONSISTENTLY, .has_lease = false },
};

/* ZooKeeper's library seeds random() itself, so names from that generator can repeat. */
unsigned long load_draw_bits(void)
{
        static unsigned short state[3];
        static bool is_seeded;

        if (!is_seeded && getentropy(state, sizeof(state)) < 0)
                load_fail("cannot get a random seed");
        is_seeded = true;
        return (uint32_t)jrand48(state);
}

struct runner {
        struct client *client;
        struct runner *next_on_connection;
        uint64_t asked; /* ns */
        bool holds, is_checking;
        char lock[LOAD_NAME_BYTES];
};

struct load {
        const struct kind *kind;
        int epoll;
        struct runner *runners;
        unsigned count, busy; /* busy: clients that wait for an answer */
        uint64_t acquisitions_left;
        uint64_t released; /* ns: contended: the last release was sent */
        uint64_t until;    /* ns: then nobody acquires any more */
        uint64_t *times;   /* ns: of each operation */
        size_t operations, room;
        size_t late_operations; /* after the end: they count for the processor time, but not for the rate */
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

__attribute__((weak)) void client_flush_all(void)
{
}

static uint64_t now_ns(void)
{
        struct timespec now;

        (void)clock_gettime(CLOCK_MONOTONIC, &now);
        return (uint64_t)now.tv_sec * SECOND_NS + (uint64_t)now.tv_nsec;
}

static void add_time(struct load *load, uint64_t began, uint64_t now)
{
        if (now >= load->until) {
                load->late_operations++;
                return;
        }
        if (load->operations == load->room) {
                load->room = load->room ? 2 * load->room : 1 << 20;
                load->times = reallocarray(load->times, load->room, sizeof(load->times[0]));
                if (!load->times)
                        load_fail("out of memory");
        }
        load->times[load->operations++] = now - began;
}

static bool has_checks(const struct kind *kind)
{
        return kind->then == THEN_CHECK || kind->then == THEN_CHECK_CONSISTENTLY;
}

/* A load that has failed leaves its locks behind, so each load has its own names. */
static void name_lock(const struct load *load, struct runner *runner)
{
        const unsigned number = (unsigned)(runner - load->runners);

        switch (load->kind->names) {
        case NAMES_OWN:
                (void)snprintf(runner->lock, sizeof(runner->lock), "%d-%u", (int)getpid(), number);
                return;
        case NAMES_LONG:
                (void)snprintf(runner->lock, sizeof(runner->lock), "%09d-%0*u", (int)getpid(), LONG_NAME_BYTES - 10,
                               number);
                return;
        case NAMES_RANDOM:
                (void)snprintf(runner->lock, sizeof(runner->lock), "%08lx%08lx%08lx%08lx", load_draw_bits(),
                               load_draw_bits(), load_draw_bits(), load_draw_bits());
                return;
        case NAMES_SAME:
                (void)snprintf(runner->lock, sizeof(runner->lock), "%d", (int)getpid());
                return;
        }
}

static void watch_connection(const struct load *load, struct runner *runner)
{
        struct epoll_event event = { .events = EPOLLIN, .data.ptr = runner };

        if (epoll_ctl(load->epoll, EPOLL_CTL_ADD, client_get_fd(runner->client), &event) < 0)
                load_fail("cannot watch a connection: %s", strerror(errno));
}

/* Sends nothing if the load is over, and the client has nothing to release. */
static void send_next_request(struct load *load, struct runner *runner, uint64_t now)
{
        const bool is_over = now >= load->until || load->acquisitions_left == 0;

        if (is_over && !runner->holds)
                return;
        load->busy++;
        runner->asked = now;
        runner->is_checking = has_checks(load->kind) && runner->holds && !is_over;
        if (runner->is_checking) {
                client_check(runner->client, load->kind->then == THEN_CHECK_CONSISTENTLY);
        } else if (runner->holds) {
                load->released = now;
                client_release(runner->client);
        } else {
                if (load->kind->names == NAMES_RANDOM)
                        name_lock(load, runner);
                load->acquisitions_left--;
                client_acquire(runner->client);
        }
        if (load->kind->reconnects)
                watch_connection(load, runner);
}

static void receive(struct load *load, struct runner *runner)
{
        uint64_t now;

        if (!client_receive(runner->client))
                return;
        now = now_ns();
        load->busy--;
        if (load->kind->then != THEN_KEEP)
                runner->holds = runner->is_checking || !runner->holds;
        if (load->kind->names != NAMES_SAME)
                add_time(load, runner->asked, now);
        else if (runner->holds && load->released)
                add_time(load, load->released, now);
        send_next_request(load, runner, now);
}

static void run(struct load *load)
{
        uint64_t now = now_ns(), look = now;
        struct epoll_event ready[EVENTS];

        for (unsigned i = 0; i < load->count; i++)
                send_next_request(load, &load->runners[i], now);
        while (load->busy > 0) {
                client_flush_all();
                const int count = epoll_wait(load->epoll, ready, EVENTS, LOOK_MS);

                for (int i = 0; i < count; i++)
                        for (struct runner *runner = ready[i].data.ptr; runner; runner = runner->next_on_connection)
                                receive(load, runner);
                if (now_ns() - look < LOOK_MS * SECOND_NS / 1000)
                        continue;
                look = now_ns();
                for (unsigned i = 0; i < load->count; i++)
                        receive(load, &load->runners[i]);
        }
}

/* These two return the seconds in which operations were counted. */
static double run_for_seconds(struct load *load, uint64_t seconds)
{
        load->until = now_ns() + seconds * SECOND_NS;
        load->acquisitions_left = UINT64_MAX;
        run(load);
        return (double)seconds;
}

static double run_until_filled(struct load *load, uint64_t locks)
{
        const uint64_t began = now_ns();

        load->until = UINT64_MAX;
        load->acquisitions_left = locks;
        run(load);
        return (double)(now_ns() - began) / (double)SECOND_NS;
}

static void connect_all(struct load *load, const char *server)
{
        for (unsigned i = 0; i < load->count; i++) {
                struct runner *runner = &load->runners[i];
                struct runner *earlier = i >= LOAD_SHARED_CONNECTIONS ? runner - LOAD_SHARED_CONNECTIONS : NULL;
                const struct client_setup setup = {
                        .server = server,
                        .lock = runner->lock,
                        .number = i,
                        .has_lease = load->kind->has_lease,
                        .is_contended = load->kind->names == NAMES_SAME,
                        .reconnects = load->kind->reconnects,
                };

                name_lock(load, runner);
                runner->client = client_new(&setup);
                if (earlier && client_get_fd(earlier->client) == client_get_fd(runner->client))
                        earlier->next_on_connection = runner;
                else
                        watch_connection(load, runner);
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

static const struct kind *find_kind(const char *word)
{
        for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++)
                if (strcmp(kinds[i].word, word) == 0)
                        return &kinds[i];
        load_fail(
                "invalid kind %s: expected own, unleased, long, random, reconnect, fill, "
                "contended, plain or consistent",
                word);
}

int main(int argc, char **argv)
{
        struct load load = { .epoll = epoll_create1(EPOLL_CLOEXEC) };
        uint64_t amount = argc == 5 ? strtoul(argv[3], NULL, 10) : 0;
        double processor, seconds;

        load.count = argc == 5 ? (unsigned)strtoul(argv[2], NULL, 10) : 0;
        if (load.count == 0 || amount == 0 || load.epoll < 0)
                load_fail("usage: load_SERVICE SERVER CLIENTS SECONDS KIND");
        load.kind = find_kind(argv[4]);
        if (has_checks(load.kind) && !client_check)
                load_fail("this service has no checks");
        load.runners = calloc(load.count, sizeof(load.runners[0]));
        if (!load.runners)
                load_fail("out of memory");
        connect_all(&load, argv[1]);
        (void)puts("ready");
        (void)fflush(stdout);
        if (getchar() == EOF)
                load_fail("expected a line on standard input");
        processor = own_processor_seconds();
        if (load.kind->then == THEN_KEEP)
                seconds = run_until_filled(&load, amount);
        else
                seconds = run_for_seconds(&load, amount);
        processor = own_processor_seconds() - processor;
        if (!load.times)
                load_fail("no operation was done within %.0f s", seconds);
        qsort(load.times, load.operations, sizeof(load.times[0]), compare_times);
        (void)printf(
                "{\"operations\": %zu, \"seconds\": %.6f, \"p50_us\": %.1f, \"p99_us\": %.1f,"
                " \"load_seconds\": %.6f, \"late_operations\": %zu}\n",
                load.operations, seconds, percentile_us(&load, 50), percentile_us(&load, 99), processor,
                load.late_operations);
        (void)fflush(stdout);
        for (unsigned i = load.count; i > 0; i--)
                client_free(load.runners[i - 1].client);
        free(load.runners);
        free(load.times);
        return 0;
}
