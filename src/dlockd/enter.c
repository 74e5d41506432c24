#include "dlockd/enter.h"

#include <err.h>
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <systemd/sd-id128.h>

#include "base/cleanup.h"
#include "base/clock.h"
#include "config/reader.h"
#include "dlockd/host.h"
#include "dlockd/neighbour.h"
#include "net/loop.h"
#include "peer/hub.h"

/* Patience with a cluster that has no leader, or whose leader dies while it answers; and with a host from which nothing has come yet. */
#define PATIENCE_MS 30000
#define SILENCE_MS 10000
#define TICK_MS 50
/* A short wait is not worth a word. */
#define QUIET_MS 1000
/* Between two attempts, and until the answer to one. */
#define AGAIN_MS 300
#define ANSWER_MS 5000

struct attempt {
        const struct enter *enter;
        struct entered *entered;
        struct loop *loop;
        struct loop_source *timer;
        struct peer_hub *hub;
        struct address at;                   /* the node that is asked */
        struct peer_pin pin;
        uint64_t now, begin, next;           /* next: when to dial, or to give up an attempt */
        bool dialling, met;                  /* met: a node has proved its key */
        char waits_for[512];                 /* as it has said */
        enum enter_outcome outcome;
};

static void end(struct attempt *attempt, enum enter_outcome outcome)
{
        attempt->outcome = outcome;
        loop_exit(attempt->loop, 0);
}

static void fail(struct attempt *attempt, const char *format, ...) _printf_(2, 3);
static void fail(struct attempt *attempt, const char *format, ...)
{
        va_list values;

        va_start(values, format);
        vwarnx(format, values);
        va_end(values);
        end(attempt, ENTER_FAILED);
}

/* --- one node after the other --- */

static void set_code_node(struct attempt *attempt)
{
        attempt->at = attempt->enter->address;
        attempt->pin.size = INVITE_KEY_BYTES;
        memcpy(attempt->pin.bytes, attempt->enter->code.key, INVITE_KEY_BYTES);
}

static void dial(struct attempt *attempt)
{
        char text[LIMIT_ADDRESS_BYTES + 16];

        attempt->dialling = true;
        attempt->next = attempt->now + ANSWER_MS;
        peer_hub_join(attempt->hub, address_format(&attempt->at, text), &attempt->pin);
}

/* Begins again with the node that made the code: the leader may be another one by then. */
static void try_again(struct attempt *attempt, const char *format, ...) _printf_(2, 3);
static void try_again(struct attempt *attempt, const char *format, ...)
{
        char text[sizeof(attempt->waits_for)];
        va_list values;

        va_start(values, format);
        (void)vsnprintf(text, sizeof(text), format, values);
        va_end(values);
        if (attempt->now - attempt->begin >= (attempt->met ? PATIENCE_MS : SILENCE_MS)) {
                fail(attempt, "%s", text);
                return;
        }
        if (attempt->now - attempt->begin >= QUIET_MS && strcmp(text, attempt->waits_for) != 0) {
                warnx("%s; trying again for up to %d s", text, attempt->met ? PATIENCE_MS / 1000 : SILENCE_MS / 1000);
                memcpy(attempt->waits_for, text, sizeof(text));
        }
        set_code_node(attempt);
        attempt->dialling = false;
        attempt->next = attempt->now + AGAIN_MS;
}

static void on_timer(void *context, uint32_t events)
{
        struct attempt *attempt = context;

        (void)events;
        attempt->now = clock_monotonic_ms();
        peer_hub_tick(attempt->hub, attempt->now);
        if (attempt->now >= attempt->next && attempt->dialling)
                try_again(attempt, "%s does not answer on port %u; check that its node runs and its firewall allows the port", attempt->at.host, attempt->at.port);
        else if (attempt->now >= attempt->next)
                dial(attempt);
        peer_hub_flush(attempt->hub);
        loop_timer_set(attempt->timer, attempt->now + TICK_MS);
}

/* --- what comes back --- */

static const char *judge(void *context, const struct peer_hello *hello, const struct link_proof *proof)
{
        (void)context;
        (void)hello;
        (void)proof;
        return NULL;
}

/* The new node listens where this host has reached the member. A node on the same host has the loopback address of its number instead. False: it cannot
 * listen there. */
static bool choose_address(struct attempt *attempt, const char *local_host, const struct link_proof *proof)
{
        struct address address = { .kind = ADDRESS_TCP, .port = INI_PORT_PEERS };
        struct entered *entered = attempt->entered;

        entered->address[0] = 0;
        (void)snprintf(entered->local_host, sizeof(entered->local_host), "%s", local_host);
        (void)snprintf(address.host, sizeof(address.host), "%s", local_host);
        if (attempt->enter->only_asks || proof->is_local || address_is_local(&address))
                return true;
        if (neighbour_is_there(attempt->enter->config_directory, &address, &entered->neighbour, entered->problem)) {
                end(attempt, ENTER_NO_ADDRESS);
                return false;
        }
        (void)address_format(&address, entered->address);
        return true;
}

/* Says which host this is, whatever key its node has. Hosts that were cloned with one machine id differ by their address. */
static uint64_t mark_host(const char *local_host)
{
        static const sd_id128_t application = SD_ID128_MAKE(2f, 86, b1, 5c, 0d, e3, 47, 9a, 92, 7b, 61, 3e, c8, 04, fd, 1a);
        char text[SD_ID128_STRING_MAX + LIMIT_HOST_BYTES + 1];
        sd_id128_t machine = SD_ID128_NULL;
        struct digest digest;
        int size;

        (void)sd_id128_get_machine_app_specific(application, &machine);
        size = snprintf(text, sizeof(text), SD_ID128_FORMAT_STR "%.*s", SD_ID128_FORMAT_VAL(machine), LIMIT_HOST_BYTES, local_host);
        tls_digest(text, (size_t)size, &digest);
        return bytes_load_u64(digest.bytes);
}

static void on_join_up(void *context, const struct peer_hello *welcome, const char *local_host, const struct link_proof *proof)
{
        struct attempt *attempt = context;
        const struct enter *enter = attempt->enter;
        struct node_message request = { .kind = NODE_ENTER, .invited = true, .incarnation = attempt->entered->incarnation, .key = *tls_key_digest(enter->key) };
        struct bytes bytes = { 0 };

        attempt->met = true;
        if (welcome->level < 3) {
                fail(attempt, "%s runs an older dlock, which has no invites; upgrade it", attempt->at.host);
                return;
        }
        if (welcome->node == 0) {
                try_again(attempt, "%s is not in a cluster yet", attempt->at.host);
                return;
        }
        if (!choose_address(attempt, local_host, proof))
                return;
        memcpy(attempt->entered->member, welcome->name, sizeof(welcome->name));
        memcpy(request.secret, enter->code.secret, sizeof(request.secret));
        neighbour_followers(enter->state_directory, welcome->cluster, request.followers);
        if (welcome->level >= 4) {
                request.host = mark_host(local_host);
                request.machine = host_machine();
        }
        (void)snprintf(request.address, sizeof(request.address), "%.*s", LIMIT_ADDRESS_BYTES, attempt->entered->address);
        node_message_put(&bytes, &request);
        peer_hub_join_send(attempt->hub, bytes.data, bytes.size);
        bytes_done(&bytes);
}

static void go_elsewhere(struct attempt *attempt, const struct node_message *reply)
{
        struct address address;

        if (!address_parse(reply->address, 0, &address) || digest_is_null(&reply->key)) {
                try_again(attempt, "the leader is not known yet");
                return;
        }
        if (address_is_local(&address) && attempt->entered->address[0]) {
                fail(attempt, "the leader listens on %s only; set \"peers = %s\" in its leader.ini and restart its sockets", address.host, attempt->at.host);
                return;
        }
        attempt->at = address;
        attempt->pin.size = sizeof(reply->key.bytes);
        memcpy(attempt->pin.bytes, reply->key.bytes, sizeof(reply->key.bytes));
        attempt->dialling = false;
        attempt->next = attempt->now;
}

static void take_answer(struct attempt *attempt, const struct node_message *reply)
{
        struct entered *entered = attempt->entered;

        bytes_clear(&entered->members);
        bytes_put(&entered->members, reply->configuration, reply->configuration_size);
        entered->reply = *reply;
        entered->reply.configuration = NULL;
        (void)address_format(&attempt->at, entered->join);
        end(attempt, ENTER_DONE);
}

static void refuse_used(struct attempt *attempt, const struct node_message *reply)
{
        struct address address;

        if (address_parse(reply->address, 0, &address))
                fail(attempt, "%s (%s) has already used this code; run \"dlockctl invite\" on a member for a new one", reply->used_by, address.host);
        else
                fail(attempt, "%s has already used this code; run \"dlockctl invite\" on a member for a new one", reply->used_by);
}

static void on_join_message(void *context, const void *data, size_t size)
{
        struct attempt *attempt = context;
        struct node_message reply;

        if (!node_message_get(data, size, &reply) || reply.kind != NODE_ENTER_REPLY) {
                fail(attempt, "%s sent an answer that this version does not know; upgrade dlock-server on this host", attempt->at.host);
                return;
        }
        if (attempt->enter->only_asks && reply.join != JOIN_ELSEWHERE && reply.join != JOIN_LATER) {
                take_answer(attempt, &reply);
                return;
        }
        switch (reply.join) {
        case JOIN_WELCOME:
                take_answer(attempt, &reply);
                return;
        case JOIN_ELSEWHERE:
                go_elsewhere(attempt, &reply);
                return;
        case JOIN_LATER:
                try_again(attempt, "the cluster has no leader, or is changing another member");
                return;
        case JOIN_NAME_TAKEN:
                fail(attempt, "the node whose place this one takes is connected again; stop it, or run \"dlockctl invite\" without a name on a member");
                return;
        case JOIN_CLUSTER_FULL:
                fail(attempt, "the cluster has %d members, which is the limit; remove one with \"dlockctl remove\"", LIMIT_MEMBERS);
                return;
        case JOIN_NO_INVITE:
        case JOIN_UNKNOWN_CODE:
                fail(attempt, "the cluster does not know this code; run \"dlockctl invite\" on a member for a new one");
                return;
        case JOIN_USED:
                refuse_used(attempt, &reply);
                return;
        case JOIN_EXPIRED:
                fail(attempt, "the code has expired; run \"dlockctl invite\" on a member for a new one");
                return;
        case JOIN_BARRED:
                fail(attempt, "the node of this host that joined with this code was removed from the cluster; run \"dlockctl invite\" on a member for a new one");
                return;
        case JOIN_REVOKED:
        case JOIN_COPY:
                end(attempt, ENTER_NEW_KEY);
                return;
        }
}

/* The hub gives a text for people. These stand for a host or port that nothing comes from. */
static bool is_silence(const char *reason)
{
        static const int errors[] = { ECONNREFUSED, EHOSTUNREACH, ENETUNREACH, ETIMEDOUT };

        for (size_t i = 0; i < ARRAY_SIZE(errors); i++)
                if (strcmp(reason, strerror(errors[i])) == 0)
                        return true;
        return strcmp(reason, PEER_REASON_SILENT) == 0;
}

static void on_join_down(void *context, const char *reason)
{
        struct attempt *attempt = context;

        if (!attempt->dialling)
                return;
        if (strcmp(reason, PEER_REASON_OTHER_KEY) == 0 && attempt->pin.size == INVITE_KEY_BYTES)
                fail(attempt, "%s is not the node that made this code; use the address that \"dlockctl invite\" printed", attempt->at.host);
        else if (is_silence(reason))
                try_again(attempt, "%s does not answer on port %u; check that its node runs and its firewall allows the port", attempt->at.host, attempt->at.port);
        else
                try_again(attempt, "%s: %s", attempt->at.host, reason);
}

/* --- life --- */

/* A repeated attempt has the same key, and so the same incarnation. */
static struct id128 incarnation_of(const struct tls_key *key)
{
        struct id128 incarnation;
        struct digest digest;

        tls_digest(tls_key_digest(key)->bytes, sizeof(digest.bytes), &digest);
        memcpy(incarnation.bytes, digest.bytes, sizeof(incarnation.bytes));
        return incarnation;
}

static int start(struct attempt *attempt)
{
        const struct peer_handler handler = {
                .context = attempt, .judge = judge, .join_up = on_join_up, .join_message = on_join_message, .join_down = on_join_down };
        const struct peer_hello self = { .incarnation = attempt->entered->incarnation, .level = RAFT_FEATURE_LEVEL, .name = "new-node" };
        struct listen_sockets none = { 0 };
        int r = loop_new(&attempt->loop);

        if (r >= 0)
                r = loop_add_timer(attempt->loop, on_timer, attempt, &attempt->timer);
        if (r >= 0)
                r = peer_hub_new(attempt->loop, &handler, &self, attempt->enter->key, &none, &attempt->hub);
        return r;
}

enum enter_outcome enter_cluster(const struct enter *enter, struct entered *ret_entered)
{
        struct attempt attempt = { .enter = enter, .entered = ret_entered, .begin = clock_monotonic_ms(), .outcome = ENTER_FAILED };
        int r;

        ret_entered->incarnation = enter->incarnation ? *enter->incarnation : incarnation_of(enter->key);
        set_code_node(&attempt);
        r = start(&attempt);
        if (r >= 0) {
                on_timer(&attempt, 0);
                r = loop_run(attempt.loop);
        }
        if (r < 0)
                warnx("cannot join: %s", strerror(-r));
        (void)peer_hub_free(attempt.hub);
        (void)loop_source_free(attempt.timer);
        (void)loop_free(attempt.loop);
        return attempt.outcome;
}
