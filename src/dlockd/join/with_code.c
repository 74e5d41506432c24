/* with_code.c - runs the exchange of with_code.h, in an event loop of its own.
 *
 * The "hub" (peer/hub.h) makes the connections, and joining.c decides when to try again. A timer drives both, and they
 * call back into this file. One attempt has these steps:
 *
 * 1. choose_first_member sets the address to dial, unless a redirect has named the leader.
 * 2. on_join_up sends the request, when the dialled node has answered.
 * 3. on_join_message gets the reply: a redirect to the leader, an offer, the admission or a refusal.
 *
 * A join has two stages, so that a host which cannot run the node does not use the code up. First it asks for an offer,
 * in which the leader only says which name and role the node would get. If this host accepts that, it sends the request
 * again, and asks for admission. An older leader makes no offers, and admits the node at once.
 *
 * If a step fails, on_failed decides whether to give up. end_exchange ends the loop. */
#include "dlockd/join/with_code.h"

#include <err.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <systemd/sd-id128.h>

#include "base/cleanup.h"
#include "base/os/clock.h"
#include "base/os/random.h"
#include "config/reader.h"
#include "dlockd/clients/host.h"
#include "dlockd/join/joining.h"
#include "dlockd/join/neighbour.h"
#include "net/loop.h"

/* How long to keep trying. PATIENCE_MS applies once a node has answered, because the cluster may need time to elect a
 * leader. SILENCE_MS applies while no node has ever answered. */
#define PATIENCE_MS 30000
#define SILENCE_MS 10000
#define TICK_MS 50
/* If attempts keep failing, the reason is printed only after this time. So a short delay prints nothing. */
#define QUIET_MS 1000

enum stage { ASK_FOR_OFFER, ASK_FOR_ADMISSION };

/* The state of one call of with_code_join, through all its connections and retries. */
struct exchange {
        const struct with_code *options;
        struct with_code_answer *answer;
        struct loop *loop;
        struct loop_source *timer;
        struct peer_hub *hub;
        struct joining joining;
        struct node_message request; /* the last one that was sent */
        uint64_t began_at;
        bool has_reached_node;
        bool is_redirected; /* this attempt goes to the leader, and not to the first member */
        char printed_reason[ERROR_BYTES];
        enum with_code_outcome outcome;
};

static void end_exchange(struct exchange *exchange, enum with_code_outcome outcome)
{
        exchange->outcome = outcome;
        loop_exit(exchange->loop, 0);
}

#define fail(exchange, ...) (warnx(__VA_ARGS__), end_exchange(exchange, WITH_CODE_FAILED))

/* --- one node after the other --- */

/* Chooses the node to dial after a failure, and at the start. That is always the member at options->address, because
 * the leader may have changed meanwhile. The "pin" comes from the code: it is the first bytes of the hash of that
 * member's public key. */
static bool choose_first_member(void *context, struct joining_target *ret_target)
{
        struct exchange *exchange = context;

        (void)address_format(&exchange->options->address, ret_target->address);
        exchange->is_redirected = false;
        ret_target->pin.size = INVITE_KEY_BYTES;
        memcpy(ret_target->pin.bytes, exchange->options->code.key, INVITE_KEY_BYTES);
        return true;
}

/* Returns the address of the running attempt, or of the next one after joining_go_to. */
static struct address target_address(const struct exchange *exchange)
{
        struct address address = exchange->options->address;

        (void)address_parse(exchange->joining.target.address, 0, &address);
        return address;
}

/* Returns true if the connection failed because the host or its port does not answer. */
static bool is_silence(int error, const char *reason)
{
        return error == ECONNREFUSED || error == EHOSTUNREACH || error == ENETUNREACH || error == ETIMEDOUT ||
               strcmp(reason, PEER_REASON_SILENT) == 0;
}

/* Is called when a connection or a request has failed. It ends the join if the first member's key does not match the
 * code, if only a person can remove the cause, or if the time is up. Otherwise joining.c tries again. */
static void on_failed(void *context, const char *reason, bool is_permanent)
{
        struct exchange *exchange = context;
        uint64_t spent_ms = exchange->joining.now - exchange->began_at;
        uint64_t patience_ms = exchange->has_reached_node ? PATIENCE_MS : SILENCE_MS;
        const struct address at = target_address(exchange);
        char text[sizeof(exchange->printed_reason)];

        if (is_silence(peer_hub_join_error(exchange->hub), reason))
                (void)snprintf(text, sizeof(text),
                               "%s does not answer on port %u; "
                               "check that its node runs and its firewall allows the port",
                               at.host, at.port);
        else
                (void)snprintf(text, sizeof(text), "%s: %.200s", at.host, reason);
        /* A wrong key ends the join at once only if the first member has it, and not if the leader has it. */
        if (!exchange->is_redirected && strcmp(reason, PEER_REASON_OTHER_KEY) == 0) {
                fail(exchange,
                     "%s is not the node that made this code; use the address that \"dlockctl invite\" printed",
                     at.host);
        } else if (is_permanent || spent_ms >= patience_ms) {
                fail(exchange, "%s", is_permanent ? reason : text);
        } else if (spent_ms >= QUIET_MS && strcmp(text, exchange->printed_reason) != 0) {
                warnx("%s; trying again for up to %d s", text, (int)(patience_ms / 1000));
                memcpy(exchange->printed_reason, text, sizeof(text));
        }
}

static void on_timer(void *context, _unused_ uint32_t events)
{
        struct exchange *exchange = context;
        uint64_t now = clock_monotonic_ms();

        peer_hub_tick(exchange->hub, now);
        joining_tick(&exchange->joining, exchange->hub, now);
        peer_hub_flush(exchange->hub);
        loop_timer_set(exchange->timer, now + TICK_MS);
}

/* --- what comes back --- */

/* Chooses the address on which the new node will listen: the local address of the connection to the member. If the
 * member is on this host, the address stays empty, and the node later gets the default loopback address of its unit.
 * With only_asks, the address stays empty too, because no node joins. Returns false, and ends the exchange, if the
 * address is in use. */
static bool choose_own_address(struct exchange *exchange, const char *local_host, const struct link_proof *proof)
{
        struct address address = { .kind = ADDRESS_TCP, .port = INI_PORT_PEERS };
        struct with_code_answer *answer = exchange->answer;

        answer->address[0] = 0;
        (void)snprintf(answer->local_host, sizeof(answer->local_host), "%s", local_host);
        (void)snprintf(address.host, sizeof(address.host), "%s", local_host);
        if (exchange->options->only_asks || proof->is_local || address_is_local(&address))
                return true;
        if (neighbour_is_there(exchange->options->join->config_directory, &address, &answer->neighbour,
                               answer->problem)) {
                end_exchange(exchange, WITH_CODE_ADDRESS_IN_USE);
                return false;
        }
        (void)address_format(&address, answer->address);
        return true;
}

/* Returns a number that identifies this host, even if its node gets a new key. It includes the host's address, so that
 * clones with the same machine id get different numbers. */
static uint64_t hash_host(const char *local_host)
{
        static const sd_id128_t application =
                SD_ID128_MAKE(2f, 86, b1, 5c, 0d, e3, 47, 9a, 92, 7b, 61, 3e, c8, 04, fd, 1a);
        char text[SD_ID128_STRING_MAX + LIMIT_HOST_BYTES + 1];
        sd_id128_t machine = SD_ID128_NULL;
        struct digest digest;

        (void)sd_id128_get_machine_app_specific(application, &machine);
        int size = snprintf(text, sizeof(text), SD_ID128_FORMAT_STR "%.*s", SD_ID128_FORMAT_VAL(machine),
                            LIMIT_HOST_BYTES, local_host);
        tls_digest(text, (size_t)size, &digest);
        return bytes_load_u64(digest.bytes);
}

/* The dialled node has answered, so this function sends it the request to join. "welcome" is that node's first message.
 * local_host is the IP address of this end of the connection. */
static void on_join_up(void *context, const struct peer_hello *welcome, const char *local_host,
                       const struct link_proof *proof)
{
        struct exchange *exchange = context;
        const struct with_code *options = exchange->options;
        struct node_message *request = &exchange->request;

        exchange->has_reached_node = true;
        if (welcome->level < LEVEL_KEYS) {
                fail(exchange, "%s runs an older dlock, which has no invites; upgrade it",
                     target_address(exchange).host);
                return;
        }
        if (!joining_accept_welcome(&exchange->joining, welcome) || !choose_own_address(exchange, local_host, proof))
                return;
        memcpy(exchange->answer->member, welcome->name, sizeof(welcome->name));
        *request = (struct node_message){ .kind = NODE_ENTER, .invited = true, .key = *tls_key_digest(options->key) };
        request->incarnation = exchange->answer->incarnation;
        memcpy(request->secret, options->code.secret, sizeof(request->secret));
        if (!options->only_asks)
                neighbour_followers(options->join, welcome->cluster, request->followers);
        /* Older nodes do not know the following fields. */
        if (welcome->level >= LEVEL_ENTRANCE) {
                request->host = hash_host(local_host);
                request->machine = host_machine();
                request->wants_offer = options->accepts != NULL;
                /* After "dlockctl restore" or "dlockctl recover", each host gets its old name back (K7). The cluster
                 * cannot always recognize the host, so the host itself asks for the name of its old node. */
                request->wants_name =
                        options->accepts && neighbour_earlier_name(options->join, welcome->cluster, request->name);
                /* Sign the new key with the key of the replaced node. This proves to the cluster that the new node is
                 * its successor. */
                if (options->former)
                        tls_vouch(options->former, welcome->cluster, 0, &request->key, &request->voucher);
        }
        (void)snprintf(request->address, sizeof(request->address), "%.*s", LIMIT_ADDRESS_BYTES,
                       exchange->answer->address);
        joining_ask(exchange->hub, request);
}

/* The dialled member is not the leader, and has sent the leader's address and key. The next attempt goes there. */
static void follow_redirect(struct exchange *exchange, const struct node_message *redirect)
{
        const struct address member = target_address(exchange);

        joining_go_to(&exchange->joining, redirect->address, &redirect->key);
        exchange->is_redirected = true;

        const struct address leader = target_address(exchange);
        /* This node has an address only if it joins another host: see choose_own_address. */
        const bool is_out_of_reach = exchange->answer->address[0] && address_is_local(&leader);
        /* Only a node that proves its key may learn the secret. If the redirect is dropped, the next attempt asks the
         * member again. */
        if (digest_is_null(&redirect->key) || is_out_of_reach)
                joining_reject_target(&exchange->joining);
        if (digest_is_null(&redirect->key))
                joining_fail(&exchange->joining, "the key of the leader is not known yet", /* is_permanent= */ false);
        else if (is_out_of_reach && strncmp(leader.host, "127.77.", strlen("127.77.")) == 0)
                /* That is a follower's default address. After a test cluster has restarted, such a node may lead until
                 * dlock-leader has been up for LIMIT_RETURN_STEADY_MS. No setting is wrong, so wait. */
                joining_fail(&exchange->joining,
                             "a follower of the test cluster leads; run \"dlockctl transfer leader\" there", false);
        else if (is_out_of_reach)
                fail(exchange,
                     "the leader listens on %s only; set \"peers = %s\" in its leader.ini and restart its sockets",
                     leader.host, member.host);
}

/* Copies the reply into the caller's answer. The configuration needs a copy of its own, because it points into the
 * received message. */
static void copy_answer(struct exchange *exchange, const struct node_message *reply)
{
        struct with_code_answer *answer = exchange->answer;

        bytes_clear(&answer->members);
        bytes_put(&answer->members, reply->configuration, reply->configuration_size);
        answer->reply = *reply;
        answer->reply.configuration = NULL;
        memcpy(answer->join, exchange->joining.target.address, sizeof(answer->join));
}

/* Sends the request again on the same connection. With the name "", the leader chooses one. */
static void ask_again(struct exchange *exchange, enum stage stage, const char *name)
{
        exchange->request.wants_offer = stage == ASK_FOR_OFFER;
        exchange->request.wants_name = *name != 0;
        (void)strcpy(exchange->request.name, name);
        joining_ask(exchange->hub, &exchange->request);
}

/* Asks for admission, if the callback accepts() agrees to the leader's offer. */
static void take_offer(struct exchange *exchange, const struct node_message *offer)
{
        char name[LIMIT_NODE_NAME_BYTES + 1] = "";

        copy_answer(exchange, offer);
        /* If this host has asked for its old name and is offered it, it keeps asking for that name. */
        if (strcmp(exchange->request.name, offer->name) == 0)
                (void)strcpy(name, offer->name);
        if (!exchange->request.wants_offer)
                joining_fail(&exchange->joining, "it has made an offer that was not asked for", false);
        else if (exchange->options->accepts(exchange->options->join, exchange->answer, name))
                ask_again(exchange, ASK_FOR_ADMISSION, name);
        else
                end_exchange(exchange, WITH_CODE_FAILED);
}

/* Another member has the name that this host has asked for. Before the offer, any other name will do. After it, the
 * join fails, because accepts() has checked this host only for that name. */
static void handle_taken_name(struct exchange *exchange)
{
        if (exchange->request.wants_offer)
                ask_again(exchange, ASK_FOR_OFFER, "");
        else
                fail(exchange, "a member is called %s already; set another [node] name", exchange->request.name);
}

static void on_join_message(void *context, const void *data, size_t size)
{
        struct exchange *exchange = context;
        struct node_message reply;

        if (!joining_read(&exchange->joining, data, size, &reply))
                return;
        if (reply.join == JOIN_ELSEWHERE) {
                follow_redirect(exchange, &reply);
        } else if (reply.join == JOIN_WELCOME || exchange->options->only_asks) {
                copy_answer(exchange, &reply);
                end_exchange(exchange, WITH_CODE_DONE);
        } else if (reply.join == JOIN_OFFER) {
                take_offer(exchange, &reply);
        } else if (reply.join == JOIN_NAME_TAKEN && *exchange->request.name) {
                handle_taken_name(exchange);
        } else if (reply.join == JOIN_REVOKED || reply.join == JOIN_COPY) {
                end_exchange(exchange, WITH_CODE_NEW_KEY);
        } else {
                joining_refused(&exchange->joining, &reply, /* has_code= */ true);
        }
}

static void on_join_down(void *context, const char *reason)
{
        struct exchange *exchange = context;

        joining_on_down(&exchange->joining, reason);
}

/* --- starting and running an exchange --- */

/* Derives the node's incarnation, the id of its database, from its key. A repeated join has the same key, so the
 * cluster recognizes it as the same node. */
static struct id128 incarnation_of(const struct tls_key *key)
{
        struct id128 incarnation;
        struct digest digest;

        tls_digest(tls_key_digest(key)->bytes, sizeof(digest.bytes), &digest);
        memcpy(incarnation.bytes, digest.bytes, sizeof(incarnation.bytes));
        return incarnation;
}

static int start_exchange(struct exchange *exchange)
{
        const struct peer_handler handler = {
                .context = exchange, .join_up = on_join_up, .join_message = on_join_message, .join_down = on_join_down
        };
        /* The hello is the first message of a connection, and carries the sender's incarnation. A node refuses a hello
         * with its own incarnation.
         *
         * That matters with only_asks, where the question is about an existing node. The dialled node may be that very
         * node, or the original of which this host is a clone. So the hello gets a random incarnation. */
        const struct id128 incarnation = exchange->options->only_asks ? id128_random() : exchange->answer->incarnation;
        const struct peer_hello self = { .incarnation = incarnation, .level = RAFT_FEATURE_LEVEL, .name = "new-node" };
        struct listen_sockets none = { 0 };
        int r = loop_new(&exchange->loop);

        if (r >= 0)
                r = loop_add_timer(exchange->loop, on_timer, exchange, &exchange->timer);
        if (r >= 0)
                r = peer_hub_new(exchange->loop, &handler, &self, exchange->options->key, &none, &exchange->hub);
        return r;
}

enum with_code_outcome with_code_join(const struct with_code *options, struct with_code_answer *ret_answer)
{
        struct exchange exchange = {
                .options = options, .answer = ret_answer, .began_at = clock_monotonic_ms(), .outcome = WITH_CODE_FAILED
        };

        ret_answer->incarnation = options->incarnation ? *options->incarnation : incarnation_of(options->key);
        exchange.joining = (struct joining){ .context = &exchange, .choose = choose_first_member, .failed = on_failed };
        int r = start_exchange(&exchange);
        if (r >= 0) {
                on_timer(&exchange, 0);
                r = loop_run(exchange.loop);
        }
        if (r < 0)
                warnx("cannot join: %s", strerror(-r));
        (void)peer_hub_free(exchange.hub);
        (void)loop_source_free(exchange.timer);
        (void)loop_free(exchange.loop);
        return exchange.outcome;
}
