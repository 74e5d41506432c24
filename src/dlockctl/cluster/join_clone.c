/* join_clone.c - the proofs that this host is no clone: its links, its addresses, and the invites that it knows. */
#include "join_clone.h"

#include <netdb.h>
#include <sha2.h>
#include <string.h>

#include "base/text.h"

/* Parses the address, and replaces its host name by the first IP address of that name. A name that is not found
 * stays, and an invalid text gives the host "". */
static struct address resolve(const char *text)
{
        struct address address = { .kind = ADDRESS_TCP };
        struct addrinfo *ip;

        if (address_parse(text, NODE_PORT, &address) && getaddrinfo(address.host, NULL, NULL, &ip) == 0) {
                (void)getnameinfo(ip->ai_addr, ip->ai_addrlen, address.host, LIMIT_HOST_BYTES, NULL, 0, NI_NUMERICHOST);
                freeaddrinfo(ip);
        }
        return address;
}

/* Returns true for a wildcard, for loopback, and for the address of an interface of this host. */
static bool is_own_address(const char *text)
{
        const struct address ip = resolve(text);

        return address_is_any(&ip) || address_is_local(&ip) || node_has_interface_at(ip.host, /* choices= */ NULL);
}

const struct member *join_find_maker(const struct members *members, const struct invite_code *code)
{
        const struct member *maker = NULL;
        char *hex = "";

        for (size_t i = 0; i < INVITE_KEY_BYTES; i++)
                phrase_add(&hex, "%02x", code->key[i]);
        for (size_t i = 0; i < members->count; i++)
                if (text_after(members->all[i].link.key, hex))
                        maker = &members->all[i];
        return maker;
}

bool join_links_other_host(const struct members *members)
{
        for (size_t i = 0; i < members->count; i++)
                if (!TEXT_IS_ONE_OF(members->all[i].link.kind, "", "none", "this-host"))
                        return true;
        return false;
}

static bool lists_named_host(const struct join_request *request, const struct members *members)
{
        const struct address named = resolve(request->named_address);

        for (size_t i = 0; i < members->count; i++)
                if (strcmp(resolve(members->all[i].address).host, named.host) == 0)
                        return true;
        return false;
}

bool join_is_proven_peer(const struct join_request *request, const struct members *members, const struct member *local)
{
        if (!lists_named_host(request, members))
                return false;

        /* A clone has neither the links of the member nor its address, so one of them is enough. */
        return join_links_other_host(members) || is_own_address(local->address);
}

/* Returns true if the local node lists the invite of this code. An invite is listed by its id, which is the first eight
 * digits of the hash of its secret. */
static bool lists_invite(struct dlock *dlock, const struct invite_code *code)
{
        const struct dlock_request list_invites = { .operation = DLOCK_OP_INVITES };
        char buffer[DIGEST_TEXT_BYTES] = "";
        const char *hash = SHA256Data(code->secret, sizeof(code->secret), buffer);
        struct dlock_answer answer;

        if (dlock_ask(dlock, &list_invites, &answer) != 0 || answer.outcome != DLOCK_YES || !answer.data)
                return false;

        return strstr(answer.data, phrase("%.8s ", hash)) != NULL;
}

static bool advertises_host(const struct node_settings *node, const char *address)
{
        return node_is_advertised(node) && strcmp(resolve(node->advertise).host, resolve(address).host) == 0;
}

/* The first host of a cluster, which runs the unit dlock-leader, has no links yet. So its address is the proof: a clone
 * gets another one. */
bool join_is_named_host(const struct join_request *request, struct dlock *dlock)
{
        struct node_settings settings;

        if (!units_is_enabled(JOIN_LEADER_UNIT) || node_try_settings(JOIN_LEADER_UNIT, &settings) != 0)
                return is_own_address(request->named_address);

        /* A clone may have the host name of its original, but lacks the address in the copied settings. */
        if (!is_own_address(settings.peers))
                return false;
        if (is_own_address(request->named_address))
                return true;

        /* Behind NAT, no interface has the named address. The node only advertises it, and so does a clone. Then the
         * invite is the proof, because a clone lacks the invites that were made after the cloning. */
        return advertises_host(&settings, request->named_address) && lists_invite(dlock, &request->code);
}

/* A node that is behind may not know the maker of the code yet, so only the list of one that has caught up counts. */
static bool surely_lacks_maker(const struct join_request *request, struct dlock *dlock)
{
        if (!node_has_caught_up(dlock))
                return false;

        _cleanup_members_ struct members *members = members_ask(dlock);
        return members && members->has_links && !join_find_maker(members, &request->code);
}

bool join_is_proven_original(const struct join_request *request, struct dlock *dlock)
{
        _cleanup_members_ struct members *members = members_ask(dlock);

        /* Other hosts may have joined a clone too. */
        if (members && join_links_other_host(members))
                return join_find_maker(members, &request->code) || !surely_lacks_maker(request, dlock);

        return join_is_named_host(request, dlock);
}
