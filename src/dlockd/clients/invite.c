/* invite.c - checks a request for an invite, makes its code, and lists the open invites. See invite.h. */
#include "dlockd/clients/invite.h"

#include <arpa/inet.h>
#include <assert.h>
#include <ifaddrs.h>
#include <inttypes.h>
#include <net/if.h>
#include <stdio.h>
#include <string.h>

#include "base/os/random.h"
#include "dlock.h"
#include "dlockd/clients/page.h"
#include "format/line.h"
#include "net/tls.h"

static const struct raft_member *own_member(const struct daemon *daemon)
{
        const struct raft *raft = replica_raft(daemon->replica);

        return raft_configuration_find(raft_configuration(raft), raft_id(raft));
}

static bool is_outward_ipv4(const struct ifaddrs *interface)
{
        if (!interface->ifa_addr || interface->ifa_addr->sa_family != AF_INET)
                return false;
        return (interface->ifa_flags & IFF_UP) && !(interface->ifa_flags & IFF_LOOPBACK);
}

/* Finds an address of this host that other hosts may be able to reach. It serves only as an example in a message. */
static const char *example_address(char buffer[INET_ADDRSTRLEN])
{
        struct ifaddrs *all = NULL;

        (void)strcpy(buffer, "10.0.0.1");
        (void)getifaddrs(&all); /* a failure leaves the list empty */
        for (const struct ifaddrs *one = all; one; one = one->ifa_next) {
                if (!is_outward_ipv4(one))
                        continue;
                const struct sockaddr_in *ipv4 = (const void *)one->ifa_addr;
                (void)inet_ntop(AF_INET, &ipv4->sin_addr, buffer, INET_ADDRSTRLEN);
                break;
        }
        freeifaddrs(all);
        return buffer;
}

/* Returns true if the new node would replace the preferred leader, which is the node that runs as dlock-leader. */
static bool replaces_leader(const struct daemon *daemon, const struct wire_request *request)
{
        const struct raft_configuration *members = raft_configuration(replica_raft(daemon->replica));

        if (request->is_stem)
                return false;
        const struct raft_member *member = raft_configuration_find_name(members, request->node);
        if (member)
                return member->preferred;
        return strcmp(request->node, "leader") == 0; /* the default name of that node */
}

/* Other hosts cannot connect to a loopback address, or to a wildcard such as 0.0.0.0. */
static bool is_reachable(const char *text)
{
        struct address address;

        return address_parse(text, 0, &address) && !address_is_local(&address) && !address_is_any(&address);
}

static const char *explain_unreachable(const struct daemon *daemon, char words[LIMIT_REASON_BYTES + 1])
{
        const struct config *config = &daemon->config;
        char example[INET_ADDRSTRLEN], file[24] = "leader.ini";

        if (config->role == CONFIG_FOLLOWER)
                (void)snprintf(file, sizeof(file), "follower-%u.ini", config->instance);
        /* Long values are cut, so that the advice at the end still fits. */
        (void)snprintf(words, LIMIT_REASON_BYTES + 1,
                       "%.24s listens on %.15s%s; set \"peers = %s\" in %.26s/%s and restart its sockets: "
                       "\"dlockctl help invite\" shows how",
                       config->name, config->peers.host, address_is_any(&config->peers) ? "" : " only",
                       example_address(example), daemon->config_directory, file);
        return words;
}

static struct invite_problem invalid(const char *message)
{
        return (struct invite_problem){ .message = message, .cause = DLOCK_CAUSE_INVALID };
}

static struct invite_problem not_ready(const char *message)
{
        return (struct invite_problem){ .message = message, .cause = DLOCK_CAUSE_NOT_READY };
}

struct invite_problem invite_check(const struct daemon *daemon, const struct wire_request *request,
                                   char words[LIMIT_REASON_BYTES + 1])
{
        const struct raft_member *self = own_member(daemon);

        if (daemon->config.is_dev)
                return invalid("this node runs with --dev, so no other node can join it");
        if (!self)
                return not_ready("this node is not a member of a cluster yet");
        /* Only a follower can be configured as a witness. */
        if (request->witness && replaces_leader(daemon, request))
                return invalid(
                        "a witness cannot take the place of dlock-leader: remove that node with \"dlockctl remove\", "
                        "and invite the witness without a name");
        if (!is_reachable(daemon->address))
                return invalid(explain_unreachable(daemon, words));
        /* invite_make puts the hash of this node's key into the code, and takes it from the configuration. */
        if (digest_is_null(&self->key))
                return not_ready("the cluster does not know the key of this node yet: try again in a moment");
        return (struct invite_problem){ .message = NULL };
}

void invite_make(const struct daemon *daemon, const struct wire_request *request, struct invite_code *ret_code,
                 struct raft_invite *ret_invite)
{
        const uint64_t random[] = { random_u64(), random_u64() };

        static_assert(sizeof(random) >= INVITE_SECRET_BYTES, "all of the secret is random");
        memcpy(ret_code->key, own_member(daemon)->key.bytes, sizeof(ret_code->key));
        memcpy(ret_code->secret, random, sizeof(ret_code->secret));
        /* until_cluster_ms holds only the duration here. The leader adds the current cluster time to it. */
        *ret_invite = (struct raft_invite){ .until_cluster_ms = request->invite_ms,
                                            .uses = request->limit,
                                            .witness = request->witness,
                                            .guest = request->guest };
        if (request->is_stem)
                memcpy(ret_invite->stem, request->node, LIMIT_STEM_BYTES);
        else
                memcpy(ret_invite->name, request->node, sizeof(ret_invite->name));
        tls_digest(ret_code->secret, sizeof(ret_code->secret), &ret_invite->secret);
}

void invite_write(const struct daemon *daemon, struct bytes *out, uint64_t tag, const struct invite_code *code)
{
        char text[INVITE_CODE_TEXT_BYTES + LIMIT_ADDRESS_BYTES + 64], buffer[INVITE_CODE_TEXT_BYTES],
                id[RAFT_INVITE_ID_BYTES];
        struct digest secret;

        tls_digest(code->secret, sizeof(code->secret), &secret);
        const int size = snprintf(text, sizeof(text), "code=%s\naddress=%s\nid=%s\n", invite_code_format(code, buffer),
                                  daemon->address, raft_invite_id(&secret, id));
        page_write_text(daemon, out, tag, text, (size_t)size);
}

static bool is_usable(const struct daemon *daemon, const struct raft_invite *invite)
{
        return raft_invite_is_open(invite, RAFT_INVITE_ALL) &&
               invite->until_cluster_ms > replica_cluster_ms(daemon->replica);
}

unsigned invite_count_of(const struct daemon *daemon, uint64_t node)
{
        const struct raft_configuration *configuration = raft_configuration(replica_raft(daemon->replica));
        unsigned count = 0;

        for (size_t i = 0; i < configuration->invite_count; i++)
                if (configuration->invites[i].node == node && is_usable(daemon, &configuration->invites[i]))
                        count++;
        return count;
}

static const char *name_role(const struct raft_invite *invite)
{
        if (invite->guest)
                return "guest";
        return invite->witness ? "witness" : "voter";
}

/* Writes one line of the list. Its fields are: the invite's id, the role of the new nodes, the number of uses left, the
 * milliseconds left, the name for the new nodes, and who made the invite. A missing value is "-". */
static void write_open_invite(const struct raft_invite *invite, uint64_t now_ms, struct bytes *text)
{
        char id[RAFT_INVITE_ID_BYTES];

        line_printf(text, "%s %s %u %" PRIu64, raft_invite_id(&invite->secret, id), name_role(invite),
                    (unsigned)invite->uses, invite->until_cluster_ms - now_ms);
        if (*invite->stem)
                line_printf(text, " %s-*", invite->stem);
        else
                line_printf(text, " %s", *invite->name ? invite->name : "-");
        if (invite->by.size > 0)
                line_printf(text, " %.*s\n", (int)principal_untagged_size(invite->by.text), invite->by.text);
        else
                line_printf(text, " -\n");
}

void invite_write_list(const struct daemon *daemon, _unused_ const struct wire_request *request, struct bytes *text)
{
        const struct raft_configuration *configuration = raft_configuration(replica_raft(daemon->replica));

        for (size_t i = 0; i < configuration->invite_count; i++)
                if (is_usable(daemon, &configuration->invites[i]))
                        write_open_invite(&configuration->invites[i], replica_cluster_ms(daemon->replica), text);
}
