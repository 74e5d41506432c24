#include "unit/hub_kit.h"

#include <arpa/inet.h>
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/diag.h"
#include "base/parse.h"
#include "net/stream.h"

struct loop *loop;
struct node nodes[NODES_MAX];
enum owner_kind owner = OWNER_REMOTE;
uid_t owner_uid = (uid_t)-1;
enum peer_meeting meeting = PEER_MEET;
bool are_at_home = true, is_flushed = true, is_quiet;
uint64_t now = 1000;

static struct loop_source *timer;
static struct bytes logged;
static bool (*played)(unsigned step);
static unsigned step, step_count;
static uint64_t step_began;

/* Instead of owner_of_peer (tests.mk). */
enum owner_kind __wrap_owner_of_peer(int fd, uid_t *ret_uid);
enum owner_kind __wrap_owner_of_peer(int fd, uid_t *ret_uid)
{
        (void)fd;
        if (owner == OWNER_LOCAL)
                *ret_uid = owner_uid == (uid_t)-1 ? geteuid() : owner_uid;
        return owner;
}

static void note_line(enum diag_level level, const char *text, const struct diag_field *fields, size_t count)
{
        (void)level;
        (void)fields;
        (void)count;
        bytes_put(&logged, text, strlen(text));
        bytes_put(&logged, "\n", 1);
}

bool is_logged(const char *text)
{
        return logged.size > 0 && memmem(logged.data, logged.size, text, strlen(text)) != NULL;
}

/* --- what a node does --- */

static void on_linked(void *context, uint64_t node, unsigned level, bool up)
{
        struct node *self = context;

        (void)node;
        (void)level;
        if (up)
                self->ups++;
        else
                self->downs++;
}

static void on_lost(void *context, uint64_t node)
{
        (void)node;
        ((struct node *)context)->losses++;
}

static void on_node(void *context, uint64_t node, const void *data, size_t size)
{
        (void)node;
        (void)data;
        (void)size;
        ((struct node *)context)->received++;
}

static const char *judge(void *context, const struct peer_hello *hello, const struct link_proof *proof)
{
        struct node *self = context;
        const struct digest *key = hello->node ? &self->keys[hello->node - 1] : NULL;

        self->hellos++;
        self->proof = *proof;
        if (!key)
                return self->wants_tls && digest_is_null(&proof->key) ? PEER_REASON_PLAIN : NULL;
        if (!self->is_member[hello->node - 1])
                return self->heeds_vouchers && !digest_is_null(&proof->signer) ? NULL : PEER_REASON_GONE;
        if (proof->is_local || digest_is_null(key) || digest_equal(key, &proof->key))
                return NULL;
        return digest_is_null(&proof->key) ? PEER_REASON_PLAIN : "wrong key";
}

static bool is_at_home(void *context, const struct peer_hello *hello, const char *host)
{
        (void)context;
        (void)hello;
        (void)host;
        return are_at_home;
}

static enum peer_meeting meet(void *context, uint64_t node, struct id128 run, bool at_home, bool linked_at_home)
{
        struct node *self = context;

        (void)node;
        (void)linked_at_home;
        self->run = run;
        self->found = at_home;
        return meeting;
}

static void on_join_up(void *context, const struct peer_hello *welcome, const char *local_host,
                       const struct link_proof *proof)
{
        struct node *self = context;

        (void)welcome;
        (void)local_host;
        self->joined = true;
        self->proof = *proof;
}

static void on_join_down(void *context, const char *reason)
{
        struct node *self = context;

        (void)snprintf(self->join_end, sizeof(self->join_end), "%s", reason);
}

static void on_met_cluster(void *context, const struct peer_hello *hello, const char *host)
{
        struct node *self = context;

        (void)host;
        self->mistaken = !hello;
}

static void on_reached(void *context, const char *local_host)
{
        (void)context;
        (void)local_host;
}

static void on_crowded(void *context)
{
        ((struct node *)context)->crowded++;
}

static void on_refusal(void *context, uint64_t node)
{
        (void)node;
        ((struct node *)context)->verdicts++;
}

/* --- life --- */

int listen_somewhere(char address[32])
{
        struct sockaddr_in bound = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
        int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
        socklen_t size = sizeof(bound);

        ck_assert_int_eq(bind(fd, (struct sockaddr *)&bound, size), 0);
        ck_assert_int_eq(listen(fd, 4096), 0);
        ck_assert_int_eq(getsockname(fd, (struct sockaddr *)&bound, &size), 0);
        (void)snprintf(address, 32, "127.0.0.1:%u", (unsigned)ntohs(bound.sin_port));
        return fd;
}

int connect_from(const char *host)
{
        struct sockaddr_in source = { .sin_family = AF_INET },
                           target = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
        int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
        struct address address;

        ck_assert(address_parse(nodes[0].address, 0, &address));
        target.sin_port = htons(address.port);
        ck_assert_int_eq(inet_pton(AF_INET, host, &source.sin_addr), 1);
        ck_assert_int_eq(bind(fd, (struct sockaddr *)&source, sizeof(source)), 0);
        ck_assert_int_eq(connect(fd, (struct sockaddr *)&target, sizeof(target)), 0);
        return fd;
}

void say(int fd, const void *data, size_t size)
{
        ck_assert_int_eq(send(fd, data, size, MSG_NOSIGNAL), (ssize_t)size);
}

struct peer_hello member_hello(uint16_t version)
{
        return (struct peer_hello){ .version_min = 1,
                                    .version_max = version,
                                    .cluster = { .bytes = { 1 } },
                                    .node = 2,
                                    .level = 1,
                                    .incarnation = { .bytes = { 2 } },
                                    .name = "node-1" };
}

static struct tls_key *make_key(void)
{
        char directory[] = "/tmp/dlock-hub-XXXXXX", path[64];
        struct tls_key *key;

        ck_assert_ptr_nonnull(mkdtemp(directory));
        (void)snprintf(path, sizeof(path), "%s/node.key", directory);
        ck_assert_int_eq(tls_key_create(path, &key), 0);
        ck_assert_int_eq(unlink(path), 0);
        ck_assert_int_eq(rmdir(directory), 0);
        return key;
}

static void start(size_t at)
{
        struct node *node = &nodes[at];
        const struct peer_handler handler = { .context = node,
                                              .linked = on_linked,
                                              .lost = on_lost,
                                              .node = on_node,
                                              .judge = judge,
                                              .is_at_home = is_at_home,
                                              .meet = meet,
                                              .join_up = on_join_up,
                                              .join_down = on_join_down,
                                              .reached = on_reached,
                                              .crowded = on_crowded,
                                              .met_cluster = on_met_cluster,
                                              .removed = on_refusal,
                                              .outdated = on_refusal };
        struct listen_sockets sockets = { .count = 1 };

        *node = (struct node){ .key = make_key(), .dials = true };
        sockets.fds[0] = listen_somewhere(node->address);
        for (size_t i = 0; i < NODES_MAX; i++)
                node->is_member[i] = true;
        node->self = (struct peer_hello){ .cluster = { .bytes = { 1 } },
                                          .node = at + 1,
                                          .level = 1,
                                          .incarnation = { .bytes = { (uint8_t)(at + 1) } } };
        (void)snprintf(node->self.name, sizeof(node->self.name), "node-%zu", at);
        ck_assert_int_eq(peer_hub_new(loop, &handler, &node->self, node->key, &sockets, &node->hub), 0);
}

static void tell_members(struct node *node)
{
        peer_hub_members_begin(node->hub);
        for (size_t i = 0; i < NODES_MAX; i++)
                if (nodes[i].self.node != 0 && node->is_member[i])
                        peer_hub_member(node->hub, i + 1, nodes[i].self.name, node->dials ? nodes[i].address : NULL,
                                        &node->keys[i]);
        peer_hub_members_end(node->hub);
}

static void on_time(void *context, uint32_t events)
{
        (void)context;
        (void)events;
        now += ROUND_MS;
        loop_timer_set(timer, 1);
        for (size_t i = 0; i < NODES_MAX; i++) {
                struct node *node = &nodes[i];

                if (!node->hub)
                        continue;
                peer_hub_tick(node->hub, now);
                if (node->self.node != 0)
                        tell_members(node);
                if (i < 2 && !is_quiet && peer_hub_is_linked(node->hub, 2 - i)) {
                        peer_hub_send_node(node->hub, 2 - i, "beat", 4);
                        node->sent++;
                }
                if (is_flushed)
                        peer_hub_flush(node->hub);
        }
        if (!played(step))
                return;
        step_began = now;
        if (++step == step_count)
                loop_exit(loop, 0);
}

void start_nodes(size_t count)
{
        diag_set_sink(note_line);
        ck_assert_int_eq(loop_new(&loop), 0);
        for (size_t i = 0; i < count; i++)
                start(i);
}

void stop_nodes(void)
{
        for (size_t i = 0; i < NODES_MAX; i++) {
                nodes[i].hub = peer_hub_free(nodes[i].hub);
                nodes[i].key = tls_key_free(nodes[i].key);
        }
        loop = loop_free(loop);
        bytes_done(&logged);
}

void learn_key(size_t node, size_t of)
{
        nodes[node].keys[of] = *tls_key_digest(nodes[of].key);
}

void play(bool (*scene)(unsigned step), unsigned steps)
{
        played = scene;
        step = 0;
        step_count = steps;
        step_began = now;
        ck_assert_int_eq(loop_add_timer(loop, on_time, NULL, &timer), 0);
        loop_timer_set(timer, 1);
        ck_assert_int_eq(loop_run(loop), 0);
        timer = loop_source_free(timer);
}

bool has_lasted(uint64_t ms)
{
        return now - step_began >= ms;
}

bool are_linked(void)
{
        return peer_hub_is_linked(nodes[0].hub, 2) && peer_hub_is_linked(nodes[1].hub, 1);
}

bool are_encrypted(void)
{
        return peer_hub_link_kind(nodes[0].hub, 2) == PEER_LINK_ENCRYPTED &&
               peer_hub_link_kind(nodes[1].hub, 1) == PEER_LINK_ENCRYPTED;
}
