/* copies.c - copies PORT [FOLLOWER-PORT FOLLOWER-PORT]: the least that a leader and two followers must do.
 *
 * It stores requests and has no locks. It answers a request when SQLite has synced it at the leader and at one
 * follower. The requests are those of load_redis. It ends at the first failure. */
#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sqlite3.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#define FOLLOWERS 2
#define CLIENTS 1024
#define EVENTS 256
/* Where the first word begins, after its length: "*4\r\n$3\r\nSET\r\n". */
#define FIRST_WORD 8

/* Requests that are not answered yet, in order. Each client has one at most. */
struct queue {
        struct {
                int client;
                char word;    /* its first letter */
                uint64_t end; /* where it ends in the stream to the followers */
        } items[CLIENTS];
        unsigned first, end;
};

struct leader {
        int epoll, listener;
        int followers[FOLLOWERS];
        uint64_t stored[FOLLOWERS]; /* bytes of the stream */
        uint64_t sent;
        struct queue asked, poppers; /* poppers wait for an element of the list */
        unsigned elements;
        char popped[128];    /* the answer to BLPOP, which repeats the name of the list */
        char batch[1 << 20]; /* what came in this turn */
        size_t size;
};

static void must(bool worked, const char *what)
{
        if (worked)
                return;
        perror(what);
        exit(1);
}

static sqlite3_stmt *open_log(const char *file)
{
        sqlite3_stmt *insert = NULL;
        sqlite3 *database;

        must(sqlite3_open(file, &database) == SQLITE_OK &&
                     sqlite3_exec(
                             database,
                             "PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL; PRAGMA wal_autocheckpoint = 8000; "
                             "CREATE TABLE log (number INTEGER PRIMARY KEY, bytes BLOB)",
                             NULL, NULL, NULL) == SQLITE_OK &&
                     sqlite3_prepare_v2(database, "INSERT OR REPLACE INTO log VALUES (? % 512, ?)", -1, &insert,
                                        NULL) == SQLITE_OK,
             file);
        return insert;
}

static void store(sqlite3_stmt *insert, const char *bytes, size_t size)
{
        static sqlite3_int64 number;

        must(sqlite3_bind_int64(insert, 1, number++) == SQLITE_OK &&
                     sqlite3_bind_blob64(insert, 2, bytes, size, SQLITE_STATIC) == SQLITE_OK &&
                     sqlite3_step(insert) == SQLITE_DONE && sqlite3_reset(insert) == SQLITE_OK,
             "store");
}

static struct sockaddr_in on_loopback(const char *port)
{
        return (struct sockaddr_in){ .sin_family = AF_INET,
                                     .sin_port = htons((uint16_t)strtoul(port, NULL, 10)),
                                     .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
}

static int listen_on(const char *port)
{
        struct sockaddr_in address = on_loopback(port);
        int fd = socket(AF_INET, SOCK_STREAM, 0);

        must(fd >= 0 && bind(fd, (struct sockaddr *)&address, sizeof(address)) == 0 && listen(fd, CLIENTS) == 0, port);
        return fd;
}

static int send_at_once(int fd)
{
        int on = 1;

        must(fd >= 0 && setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on)) == 0, "connection");
        return fd;
}

static int connect_to(const char *port)
{
        struct sockaddr_in address = on_loopback(port);
        int fd = socket(AF_INET, SOCK_STREAM, 0);

        while (connect(fd, (struct sockaddr *)&address, sizeof(address)) != 0) {
                must(errno == ECONNREFUSED, port); /* the follower does not listen yet */
                (void)usleep(10000);
        }
        return send_at_once(fd);
}

/* Stores what the leader sends, until that closes the connection. */
static void follow(int listener, sqlite3_stmt *insert)
{
        static char bytes[1 << 20];
        int leader = send_at_once(accept(listener, NULL, NULL));
        uint64_t stored = 0;
        ssize_t n;

        while ((n = recv(leader, bytes, sizeof(bytes), 0)) > 0) {
                store(insert, bytes, (size_t)n);
                stored += (uint64_t)n;
                must(send(leader, &stored, sizeof(stored), MSG_NOSIGNAL) == sizeof(stored), "leader");
        }
}

static void watch(const struct leader *leader, int fd)
{
        struct epoll_event event = { .events = EPOLLIN, .data.fd = fd };

        must(epoll_ctl(leader->epoll, EPOLL_CTL_ADD, fd, &event) == 0, "epoll");
}

static void send_answer(int client, const char *answer)
{
        must(send(client, answer, strlen(answer), MSG_NOSIGNAL) > 0, "client");
}

static void put(struct queue *queue, int client, char word, uint64_t end)
{
        queue->items[queue->end % CLIENTS].client = client;
        queue->items[queue->end % CLIENTS].word = word;
        queue->items[queue->end++ % CLIENTS].end = end;
}

/* The request is "*3", "$5", "BLPOP", the length of the name, the name and a timeout, each in a line. */
static void prepare_popped(struct leader *leader, const char *request)
{
        char name[64];

        must(sscanf(request + FIRST_WORD, "BLPOP %*s %63s", name) == 1, "BLPOP");
        (void)snprintf(leader->popped, sizeof(leader->popped), "*2\r\n$%zu\r\n%s\r\n$1\r\n1\r\n", strlen(name), name);
}

static void take_request(struct leader *leader, int client)
{
        char *request = leader->batch + leader->size;
        ssize_t n = recv(client, request, sizeof(leader->batch) - leader->size - 1, 0);

        if (n <= FIRST_WORD) {
                if (n > 0)
                        send_answer(client, "+PONG\r\n");
                else
                        (void)close(client);
                return;
        }
        if (request[FIRST_WORD] == 'B') {
                request[n] = 0;
                prepare_popped(leader, request);
                put(&leader->poppers, client, 'B', 0);
                return;
        }
        leader->size += (size_t)n;
        put(&leader->asked, client, request[FIRST_WORD], leader->sent + leader->size);
}

static void take_event(struct leader *leader, int fd)
{
        uint64_t stored[EVENTS];
        ssize_t n;

        if (fd == leader->listener) {
                watch(leader, send_at_once(accept(fd, NULL, NULL)));
                return;
        }
        for (unsigned i = 0; i < FOLLOWERS; i++) {
                if (fd != leader->followers[i])
                        continue;
                n = recv(fd, stored, sizeof(stored), 0);
                must(n > 0, "follower");
                leader->stored[i] = stored[(size_t)n / sizeof(stored[0]) - 1];
                return;
        }
        take_request(leader, fd);
}

static void copy(struct leader *leader, sqlite3_stmt *insert)
{
        for (unsigned i = 0; i < FOLLOWERS; i++)
                must(send(leader->followers[i], leader->batch, leader->size, MSG_NOSIGNAL) == (ssize_t)leader->size,
                     "follower");
        store(insert, leader->batch, leader->size);
        leader->sent += leader->size;
        leader->size = 0;
}

static void answer(struct leader *leader)
{
        uint64_t stored = leader->stored[0] > leader->stored[1] ? leader->stored[0] : leader->stored[1];

        for (; leader->asked.first != leader->asked.end &&
               leader->asked.items[leader->asked.first % CLIENTS].end <= stored;
             leader->asked.first++) {
                char word = leader->asked.items[leader->asked.first % CLIENTS].word;

                leader->elements = word == 'L' ? 0 : leader->elements + (word == 'R');
                send_answer(leader->asked.items[leader->asked.first % CLIENTS].client,
                            word == 'R' || word == 'D' ? ":1\r\n" : "+OK\r\n");
        }
        for (; leader->elements > 0 && leader->poppers.first != leader->poppers.end; leader->elements--)
                send_answer(leader->poppers.items[leader->poppers.first++ % CLIENTS].client, leader->popped);
}

static void lead(struct leader *leader, sqlite3_stmt *insert)
{
        struct epoll_event ready[EVENTS];

        for (;;) {
                int count = epoll_wait(leader->epoll, ready, EVENTS, -1);

                for (int i = 0; i < count; i++)
                        take_event(leader, ready[i].data.fd);
                if (leader->size > 0)
                        copy(leader, insert);
                answer(leader);
        }
}

int main(int argc, char **argv)
{
        static struct leader leader;
        sqlite3_stmt *insert;

        if (argc != 2 && argc != 2 + FOLLOWERS) {
                (void)fputs("usage: copies PORT [FOLLOWER-PORT FOLLOWER-PORT]\n", stderr);
                return 2;
        }
        insert = open_log("log.db");
        leader.listener = listen_on(argv[1]);
        if (argc == 2) {
                follow(leader.listener, insert);
                return 0;
        }
        leader.epoll = epoll_create1(0);
        watch(&leader, leader.listener);
        for (unsigned i = 0; i < FOLLOWERS; i++) {
                leader.followers[i] = connect_to(argv[2 + i]);
                watch(&leader, leader.followers[i]);
        }
        lead(&leader, insert);
}
