/* join.c - a node that is not a member asks to become one (K2).
 *
 * A node on this host needs no invite, because the kernel vouches for its user. It says its name. An invited node gets
 * its name from the leader. */
#include <stdio.h>
#include <string.h>

#include "base/parse.h"
#include "lock/rules.h"
#include "replica/internal.h"
#include "replica/users.h"

/* A member that is not heard keeps its name for so many election timeouts. */
#define NAME_KEPT_TIMEOUTS 3

/* A request to join that waits for its entry to commit. */
struct join {
        struct question question;
        enum node_message_kind reply;
        uint64_t node;
};

static const struct question_kind join_kind;

struct candidate {
        const struct node_message *message;
        const struct link_proof *proof;
        const struct raft_invite *invite;   /* NULL: it has none */
        struct raft_member member;          /* what it will be */
        const struct raft_member *replaced; /* the member whose place it takes; or NULL */
        bool has_given_name;                /* its invite or its past says which name it gets */
};

static void answer_join(struct replica *replica, const struct replica_origin *origin, enum node_message_kind kind,
                        const struct node_message *reply)
{
        struct replica_answer *answer = replica_add_answer(replica);

        *answer = (struct replica_answer){
                .kind = REPLICA_ANSWER_JOIN, .origin = *origin, .outcome = LOCK_YES, .join = *reply
        };
        answer->join.kind = kind;
        answer->join.cluster = replica->settings.cluster;
        if (kind == NODE_JOIN_REPLY && reply->join > JOIN_CLUSTER_FULL)
                answer->join.join = JOIN_LATER; /* older programs don't know the reason */
}

/* --- the leader decides. Each returns JOIN_WELCOME, or why not --- */

static enum join_outcome check_key(const struct raft_configuration *configuration, const struct digest *key)
{
        if (digest_is_null(key))
                return JOIN_WELCOME;
        if (raft_configuration_is_revoked(configuration, key))
                return JOIN_REVOKED;
        return raft_configuration_find_key(configuration, key) ? JOIN_COPY : JOIN_WELCOME;
}

static enum join_outcome check_invite(const struct replica *replica, const struct raft_invite *invite,
                                      struct node_message *reply)
{
        const struct raft_member *user;
        const char *address;

        if (!invite)
                return JOIN_UNKNOWN_CODE;
        if (invite->uses == 0) {
                user = raft_configuration_find_name(raft_configuration(replica->raft), invite->used_by);
                address = user ? replica_address(replica, user->id) : NULL;
                (void)snprintf(reply->used_by, sizeof(reply->used_by), "%s", invite->used_by);
                (void)snprintf(reply->address, sizeof(reply->address), "%s", address ? address : "");
                return JOIN_USED;
        }
        return invite->until_cluster_ms <= replica_cluster_ms(replica) ? JOIN_EXPIRED : JOIN_WELCOME;
}

/* K7: the host that had this name in the replaced cluster may still come back for it. */
static bool is_kept_name(const struct raft_configuration *configuration, const char *name)
{
        for (size_t i = 0; i < configuration->revoked_count; i++)
                if (digest_is_null(&configuration->revoked[i].key) && strcmp(configuration->revoked[i].name, name) == 0)
                        return true;
        return false;
}

/* The lowest number that neither a member nor another node of the newcomer's host has. G6: the newcomer would inherit
 * the rights of a name in a rule, so such names are skipped, too. False: there is none. */
static bool choose_name(const struct replica *replica, const struct candidate *candidate,
                        char name[LIMIT_NODE_NAME_BYTES + 1])
{
        const char *stem = candidate->invite->stem;

        for (unsigned i = 0; i < 8 * FOLLOWERS_BYTES; i++) {
                if (!*stem && candidate->message->followers[i / 8] & 1u << i % 8)
                        continue;
                (void)snprintf(name, LIMIT_NODE_NAME_BYTES + 1, "%s-%u", *stem ? stem : "follower", i + 1);
                if (!raft_configuration_find_name(raft_configuration(replica->raft), name) &&
                    !is_kept_name(raft_configuration(replica->raft), name) &&
                    !lock_rules_single_out(lock_table_rules(replica->table), name))
                        return true;
        }
        return false;
}

static bool is_connected(const struct replica *replica, const struct raft_member *member)
{
        return member->id == raft_id(replica->raft) || raft_is_linked(replica->raft, member->id);
}

static bool have_same_host(const char *first, const struct address *second)
{
        struct address address;

        return first && address_parse(first, 0, &address) && strcmp(address.host, second->host) == 0;
}

/* K6. The keys of the member were lost with its directory, so only its address tells its host. */
static bool is_on_host_of(const struct replica *replica, const struct candidate *candidate, uint64_t member)
{
        const char *text = replica_address(replica, member);
        struct address address;

        if (!text || !address_parse(text, 0, &address))
                return true;
        if (address_is_local(&address))
                return candidate->proof->is_local;
        return have_same_host(candidate->message->address, &address) ||
               (candidate->proof->is_local && have_same_host(replica->settings.address, &address));
}

/* A connected member keeps its name. One that is not connected has lost its disk, or is about to be replaced by the
 * node that was given its name. */
static enum join_outcome take_place(struct replica *replica, struct candidate *candidate)
{
        const struct raft_configuration *configuration = raft_configuration(replica->raft);
        const struct raft_member *holder = raft_configuration_find_name(configuration, candidate->member.name);

        candidate->replaced = holder;
        if (!holder)
                return configuration->count < LIMIT_MEMBERS ? JOIN_WELCOME : JOIN_CLUSTER_FULL;
        if (is_connected(replica, holder) || (!candidate->invite && !is_on_host_of(replica, candidate, holder->id)))
                return JOIN_NAME_TAKEN;
        /* It may only be starting again. An operator who invites a new one knows better. */
        if (!candidate->invite &&
            raft_silent_ms(replica->raft, holder->id) < NAME_KEPT_TIMEOUTS * replica->settings.raft.election_timeout_ms)
                return JOIN_LATER;
        return JOIN_WELCOME;
}

/* The member with this key, unless it is connected. */
static const struct raft_member *find_former(const struct replica *replica, const struct digest *key)
{
        const struct raft_member *member =
                digest_is_null(key) ? NULL : raft_configuration_find_key(raft_configuration(replica->raft), key);

        return member && !is_connected(replica, member) ? member : NULL;
}

/* The newest former member of the newcomer's host, if that is known. The first host of a cluster never joined, so only
 * its machine id tells it. Clones share that id, so the name that a host asks for counts more. A guest could
 * claim any id. */
static const struct raft_revoked *find_earlier_member(const struct raft_configuration *configuration,
                                                      const struct candidate *candidate)
{
        uint32_t machine = candidate->invite->guest || candidate->message->wants_name ? 0 : candidate->message->machine;
        const struct raft_revoked *same_machine = NULL;
        bool has_clones = false;

        for (size_t i = configuration->revoked_count; i-- > 0;) {
                const struct raft_revoked *former = &configuration->revoked[i];

                if (former->entrance.host != 0 && former->entrance.host == candidate->member.entrance.host)
                        return former;
                if (machine == 0 || former->users.machine != machine)
                        continue;
                has_clones = has_clones || (same_machine && strcmp(same_machine->name, former->name) != 0);
                same_machine = same_machine ?: former;
        }
        return has_clones ? NULL : same_machine;
}

/* K7: rules name hosts by their nodes. So after a rescue, a host gets the name that it had in the replaced cluster. */
static const char *find_earlier_name(const struct raft_configuration *configuration, const struct candidate *candidate)
{
        const struct raft_revoked *former = find_earlier_member(configuration, candidate);

        if (!former || !digest_is_null(&former->key) || raft_configuration_find_name(configuration, former->name))
                return NULL;
        return former->name;
}

/* A node of its host that has lost its database may have signed for it. A guest cannot choose its name, because that
 * is shown as the host of its users. */
static enum join_outcome name_invited(const struct replica *replica, struct candidate *candidate)
{
        const struct raft_configuration *configuration = raft_configuration(replica->raft);
        const struct raft_member *former = find_former(replica, &candidate->proof->signer);
        const char *given = former ? former->name : find_earlier_name(configuration, candidate);
        char *name = candidate->member.name;

        if (candidate->invite->name[0])
                given = candidate->invite->name;
        candidate->has_given_name = given != NULL;
        if (!given && (!candidate->message->wants_name || candidate->invite->guest || *candidate->invite->stem))
                return choose_name(replica, candidate, name) ? JOIN_WELCOME : JOIN_CLUSTER_FULL;
        memcpy(name, given ? given : candidate->message->name, sizeof(candidate->member.name));
        return !given && raft_configuration_find_name(configuration, name) ? JOIN_NAME_TAKEN : JOIN_WELCOME;
}

static bool has_preferred(const struct raft_configuration *configuration)
{
        for (size_t i = 0; i < configuration->count; i++)
                if (configuration->members[i].preferred)
                        return true;
        return false;
}

static enum join_outcome make_invited(struct replica *replica, struct candidate *candidate)
{
        const struct raft_invite *invite = candidate->invite;
        struct raft_member *member = &candidate->member;
        enum join_outcome outcome = name_invited(replica, candidate);

        member->witness = invite->witness;
        member->guest = invite->guest;
        if (outcome == JOIN_WELCOME)
                outcome = take_place(replica, candidate);
        if (candidate->replaced)
                member->preferred = candidate->replaced->preferred;
        else if (strcmp(member->name, "leader") == 0)
                member->preferred = invite->name[0] || !has_preferred(raft_configuration(replica->raft));
        member->preferred = member->preferred && !member->guest && !member->witness;
        return outcome;
}

static enum join_outcome make_uninvited(struct replica *replica, struct candidate *candidate)
{
        candidate->member.witness = candidate->message->witness;
        candidate->member.preferred = candidate->message->preferred;
        memcpy(candidate->member.name, candidate->message->name, sizeof(candidate->member.name));
        return take_place(replica, candidate);
}

/* K6. A guest needs an invite: it could otherwise push revoked keys out of their list, by one successor after another.
 */
static const struct raft_member *find_predecessor(const struct replica *replica, const struct candidate *candidate)
{
        const struct raft_configuration *configuration = raft_configuration(replica->raft);
        const struct digest *signer = &candidate->proof->signer;
        const struct raft_member *member =
                digest_is_null(signer) ? NULL : raft_configuration_find_key(configuration, signer);

        return member && !member->guest && invite_code_replaces(candidate->message->secret, signer) ? member : NULL;
}

/* The former node was stopped a moment ago, so its link may still be open. */
static enum join_outcome make_successor(const struct replica *replica, struct candidate *candidate,
                                        const struct raft_member *former)
{
        candidate->replaced = former;
        candidate->member.witness = former->witness;
        candidate->member.preferred = former->preferred;
        memcpy(candidate->member.name, former->name, sizeof(former->name));
        return is_connected(replica, former) ? JOIN_LATER : JOIN_WELCOME;
}

/* A member whose database was moved away asks with its name and its key. */
static bool has_lost_database(const struct replica *replica, const struct candidate *candidate)
{
        const struct raft_member *former = find_former(replica, &candidate->member.key);

        return former && !candidate->message->invited && strcmp(former->name, candidate->message->name) == 0;
}

static enum join_outcome judge_candidate(struct replica *replica, struct candidate *candidate,
                                         const struct link_proof *proof, const struct digest *secret,
                                         bool allow_insecure, struct node_message *reply)
{
        const struct raft_configuration *configuration = raft_configuration(replica->raft);
        const struct raft_member *predecessor = find_predecessor(replica, candidate);
        enum join_outcome outcome = check_key(configuration, &candidate->member.key);

        if (outcome != JOIN_WELCOME && !has_lost_database(replica, candidate))
                return outcome;
        if (!candidate->message->invited)
                return proof->is_local || allow_insecure ? make_uninvited(replica, candidate) : JOIN_NO_INVITE;
        if (predecessor)
                return make_successor(replica, candidate, predecessor);
        candidate->invite = raft_configuration_find_invite(configuration, secret);
        outcome = check_invite(replica, candidate->invite, reply);
        if (outcome != JOIN_WELCOME)
                return outcome;
        if (configuration->level >= LEVEL_ENTRANCE && candidate->message->host != 0)
                candidate->member.entrance = (struct raft_entrance){ .invite = bytes_load_u64(secret->bytes),
                                                                     .host = candidate->message->host };
        return raft_configuration_is_barred(configuration, &candidate->member.entrance)
                       ? JOIN_BARRED
                       : make_invited(replica, candidate);
}

/* Returns the new member's id, or 0 if the configuration cannot change now. */
static uint64_t admit_candidate(struct replica *replica, struct candidate *candidate, const struct link_proof *proof)
{
        const struct users_newcomer newcomer = {
                .member = &candidate->member,
                .replaced = candidate->replaced,
                .place = candidate->invite ? candidate->invite->name : "",
                .machine = candidate->message->machine,
                .address = proof->address,
        };
        const char *uninvited = proof->is_local ? "" : " without an invite";
        char cause[RAFT_CAUSE_BYTES + 1];

        if (!raft_may_change(replica->raft))
                return 0;
        if (raft_configuration(replica->raft)->level >= LEVEL_ENTRANCE)
                candidate->member.users = users_of_newcomer(raft_configuration(replica->raft), &newcomer);
        /* Members dial this address if they lose this node, even if it has lost its database. */
        replica_propose_own_address(replica);
        (void)snprintf(cause, sizeof(cause), "%s%s joined%s", candidate->replaced ? "a new " : "",
                       candidate->member.name, candidate->invite ? ", invited" : uninvited);
        return raft_add_learner(replica->raft, &candidate->member, candidate->replaced ? candidate->replaced->id : 0,
                                candidate->invite ? &candidate->invite->secret : NULL, cause);
}

/* Where to ask instead. */
static void name_leader(const struct replica *replica, struct node_message *reply)
{
        uint64_t leader = raft_leader(replica->raft);
        const struct directory_change *known = leader != 0 ? directory_find(&replica->directory, leader) : NULL;
        const struct raft_member *member = raft_configuration_find(raft_configuration(replica->raft), leader);

        if (!known)
                return;
        reply->join = JOIN_ELSEWHERE;
        memcpy(reply->address, known->address, sizeof(reply->address));
        if (member)
                reply->key = member->key;
}

static struct node_message describe_member(const struct raft_member *member, enum join_outcome outcome)
{
        struct node_message reply = { .join = outcome, .node = member->id };

        reply.witness = member->witness;
        reply.preferred = member->preferred;
        reply.guest = member->guest;
        memcpy(reply.name, member->name, sizeof(reply.name));
        return reply;
}

/* A process with the key of a connected member may be a copy of it, and can check at this address. */
static void add_member_address(const struct replica *replica, const struct raft_member *member,
                               struct node_message *reply)
{
        const char *address = member && is_connected(replica, member) ? replica_address(replica, member->id) : NULL;

        (void)snprintf(reply->address, sizeof(reply->address), "%s", address ? address : "");
}

static bool may_choose_name(const struct candidate *candidate)
{
        return candidate->invite && !candidate->has_given_name && !candidate->invite->guest &&
               !*candidate->invite->stem;
}

/* The node has asked before, and is a member already. */
static enum join_outcome check_same_key(const struct raft_member *member, const struct digest *key)
{
        return digest_is_null(key) || digest_is_null(&member->key) || digest_equal(key, &member->key) ? JOIN_WELCOME
                                                                                                      : JOIN_COPY;
}

void replica_enter(struct replica *replica, const struct replica_origin *origin, const struct node_message *message,
                   const struct link_proof *proof, const struct digest *secret, bool allow_insecure)
{
        const struct raft_configuration *configuration = raft_configuration(replica->raft);
        const struct raft_member *member = raft_configuration_find_incarnation(configuration, message->incarnation);
        enum node_message_kind kind = message->kind == NODE_JOIN ? NODE_JOIN_REPLY : NODE_ENTER_REPLY;
        struct candidate candidate = { .message = message,
                                       .proof = proof,
                                       .member = { .incarnation = message->incarnation } };
        struct node_message reply = { .join = JOIN_LATER };
        uint64_t id = 0, index = configuration->index;
        struct join *join;

        if (configuration->level >= LEVEL_KEYS)
                candidate.member.key = proof->is_local && digest_is_null(&proof->key) ? message->key : proof->key;
        if (raft_role(replica->raft) != RAFT_LEADER) {
                name_leader(replica, &reply);
        } else if (replica_may_decide(replica) && member) {
                reply.join = check_same_key(member, &candidate.member.key);
                id = reply.join == JOIN_WELCOME ? member->id : 0;
        } else if (replica_may_decide(replica)) {
                reply.join = judge_candidate(replica, &candidate, proof, secret, allow_insecure, &reply);
                if (reply.join == JOIN_WELCOME && message->wants_offer) {
                        reply = describe_member(&candidate.member, JOIN_OFFER);
                        reply.name_is_free = may_choose_name(&candidate);
                }
                id = index = reply.join == JOIN_WELCOME ? admit_candidate(replica, &candidate, proof) : 0;
                if (reply.join == JOIN_WELCOME && id == 0)
                        reply.join = JOIN_LATER;
        }
        if (reply.join == JOIN_COPY)
                add_member_address(replica, raft_configuration_find_key(configuration, &candidate.member.key), &reply);
        if (id == 0) {
                answer_join(replica, origin, kind, &reply);
                return;
        }
        replica_propose_address(replica, id, message->address, "", false);
        join = question_add(replica, &join_kind, sizeof(*join), 0, origin, replica->now + LIMIT_HELLO_MS);
        join->reply = kind;
        join->node = id;
        question_wait(replica, &join->question, FOR_COMMIT, index);
}

/* --- when the entry is committed --- */

static void answer_question(struct replica *replica, struct question *question, const struct node_message *reply)
{
        answer_join(replica, &question->origin, ((struct join *)question)->reply, reply);
        question_drop(replica, question);
}

static void answer_welcome(struct replica *replica, struct question *question)
{
        const struct raft_configuration *configuration = raft_configuration_at(replica->raft, replica->applied);
        const struct raft_member *member = raft_configuration_find(configuration, ((struct join *)question)->node);
        struct node_message reply = { .join = JOIN_LATER };

        if (member) { /* it may have been removed since */
                bytes_clear(&replica->join_configuration);
                raft_configuration_put(&replica->join_configuration, configuration);
                reply = describe_member(member, JOIN_WELCOME);
                add_member_address(replica, member, &reply);
                reply.key = member->guest ? (struct digest){ { 0 } } : member->key;
                reply.configuration_index = configuration->index;
                reply.configuration = replica->join_configuration.data;
                reply.configuration_size = replica->join_configuration.size;
        }
        answer_question(replica, question, &reply);
}

/* The leader that admitted the node has lost its leadership, or cannot commit the entry. */
static void answer_later(struct replica *replica, struct question *question)
{
        answer_question(replica, question, &(struct node_message){ .join = JOIN_LATER });
}

static const struct question_kind join_kind = {
        .decide = answer_later, .forward = answer_later, .wake = answer_welcome, .expire = answer_later
};
