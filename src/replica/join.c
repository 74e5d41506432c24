/* join.c - the leader decides whether a new node may become a member.
 *
 * The new node, called the candidate, may ask any member. A member that does not lead answers with the leader's
 * address. The leader lets in three kinds of candidates:
 *
 * - A node with the code of an invite. The invite or the leader normally chooses its name (join_identity.c).
 * - A node on the leader's own host, which needs no invite if it runs as root or as the leader's user. It chooses its
 *   own name. With allow_insecure, nodes on other hosts may join in this way too.
 * - The successor of a member, which shows a signature made with that member's key, and takes over its name.
 *
 * If a member already has the name, the candidate may replace it, but never while that member is connected (K6).
 *
 * One entry adds the candidate as a learner and also counts the use of its invite. So an invite for three nodes can
 * never admit a fourth (K2). The candidate gets the reply JOIN_WELCOME when that entry is committed.
 *
 * A candidate may first ask for an "offer", which says which name and role it would get, and does not admit it yet.
 *
 * A request takes three steps, which replica_enter drives. judge_request checks it and fills in candidate->member,
 * propose_learner appends the entry, and answer_welcome replies after the commit.
 *
 * proof->key is the candidate's key. proof->signer is the key that has signed it, if any, such as that of an earlier
 * node on its host. Both are hashes of public keys. */
#include <stdio.h>
#include <string.h>

#include "base/parse.h"
#include "replica/internal.h"
#include "replica/join.h"

/* A node without an invite can replace a member only after that member has been silent for this many election
 * timeouts. */
#define NAME_KEPT_TIMEOUTS 3

/* A request to join that waits for its entry to commit. */
struct join {
        struct question question;
        enum node_message_kind request_kind;
        uint64_t new_member;
};

static const struct question_kind join_kind;

static void answer_join(struct replica *replica, const struct replica_origin *origin,
                        enum node_message_kind request_kind, const struct node_message *reply)
{
        const bool is_old_version = request_kind == NODE_JOIN; /* newer versions send NODE_ENTER */
        struct node_message sent = *reply;

        sent.kind = is_old_version ? NODE_JOIN_REPLY : NODE_ENTER_REPLY;
        sent.cluster = replica->settings.cluster;
        /* The field "join" of a reply is its outcome. Old versions know only those up to JOIN_CLUSTER_FULL. */
        if (is_old_version && sent.join > JOIN_CLUSTER_FULL)
                sent.join = JOIN_LATER;
        *replica_add_answer(replica) = (struct replica_answer){
                .kind = REPLICA_ANSWER_JOIN, .origin = *origin, .outcome = LOCK_YES, .join = sent
        };
}

/* --- keys and invites --- */

/* A null key finds nobody, although old members may have a null key too. */
static const struct raft_member *find_by_key(const struct replica *replica, const struct digest *key)
{
        return digest_is_null(key) ? NULL : raft_configuration_find_key(raft_configuration(replica->raft), key);
}

/* Refuses a key that was revoked, or that a member has already. JOIN_COPY means that the candidate seems to run on a
 * copy of that member's files. */
static enum join_outcome check_key(const struct raft_configuration *configuration, const struct digest *key)
{
        if (digest_is_null(key))
                return JOIN_OK;
        if (raft_configuration_is_revoked(configuration, key))
                return JOIN_REVOKED;
        return raft_configuration_find_key(configuration, key) ? JOIN_COPY : JOIN_OK;
}

/* Checks that the invite exists, has a use left, and has not expired. If it is used up, the reply gets the name and the
 * address of the member that used it last. */
static enum join_outcome check_invite(const struct replica *replica, const struct raft_invite *invite,
                                      struct node_message *reply)
{
        if (!invite)
                return JOIN_UNKNOWN_CODE;
        if (invite->uses == 0) {
                const struct raft_member *user =
                        raft_configuration_find_name(raft_configuration(replica->raft), invite->used_by);
                const char *address = user ? replica_address(replica, user->id) : NULL;

                (void)snprintf(reply->used_by, sizeof(reply->used_by), "%s", invite->used_by);
                (void)snprintf(reply->address, sizeof(reply->address), "%s", address ? address : "");
                return JOIN_USED;
        }
        return invite->until_cluster_ms <= replica_cluster_ms(replica) ? JOIN_EXPIRED : JOIN_OK;
}

/* --- whom a candidate may replace --- */

static bool is_connected(const struct replica *replica, const struct raft_member *member)
{
        return member->id == raft_id(replica->raft) || raft_is_linked(replica->raft, member->id);
}

static bool have_same_host(const char *first, const struct address *second)
{
        struct address address;

        return first && address_parse(first, 0, &address) && strcmp(address.host, second->host) == 0;
}

/* True if the candidate runs on the host of this member, or if the member's address is unknown. A node without an
 * invite may replace only a member of its own host (K6). The member's key may have been lost with its state directory,
 * so only the addresses can be compared. */
static bool is_on_host_of(const struct replica *replica, const struct candidate *candidate, uint64_t member)
{
        const char *text = replica_address(replica, member);
        struct address address;

        if (!text || !address_parse(text, 0, &address))
                return true;
        if (address_is_local(&address))
                return candidate->proof->is_local;
        /* The member had a network address. Compare its host with the address that the candidate gives for itself. A
         * local candidate runs on this node's host, so this node's address counts for it too. */
        return have_same_host(candidate->message->address, &address) ||
               (candidate->proof->is_local && have_same_host(replica->settings.address, &address));
}

/* Checks that the candidate can have its name. If a member has that name, the candidate would replace it. That is
 * allowed only if the member is not connected, as when it has lost its disk. */
static enum join_outcome claim_name(struct replica *replica, struct candidate *candidate)
{
        const struct raft_configuration *configuration = raft_configuration(replica->raft);
        const struct raft_member *namesake = raft_configuration_find_name(configuration, candidate->member.name);

        candidate->replaced = namesake;
        if (!namesake)
                return configuration->count < LIMIT_MEMBERS ? JOIN_OK : JOIN_CLUSTER_FULL;
        if (is_connected(replica, namesake) || (!candidate->invite && !is_on_host_of(replica, candidate, namesake->id)))
                return JOIN_NAME_TAKEN;
        /* The member may only be restarting, so wait a little. A candidate with an invite need not wait, because an
         * operator has decided to replace the member. */
        if (!candidate->invite && raft_silent_ms(replica->raft, namesake->id) <
                                          NAME_KEPT_TIMEOUTS * replica->settings.raft.election_timeout_ms)
                return JOIN_LATER;
        return JOIN_OK;
}

/* Returns the member with this key, unless it is connected. */
static const struct raft_member *find_absent_member(const struct replica *replica, const struct digest *key)
{
        const struct raft_member *member = find_by_key(replica, key);

        return member && !is_connected(replica, member) ? member : NULL;
}

/* --- the three kinds of candidates --- */

static bool has_preferred(const struct raft_configuration *configuration)
{
        for (size_t i = 0; i < configuration->count; i++)
                if (configuration->members[i].preferred)
                        return true;
        return false;
}

/* Fills in the name and the role of a candidate that has an invite.
 *
 * At most one member is "preferred", which means that it should lead. A candidate inherits that flag from the member
 * that it replaces. A new member named "leader" gets the flag if its invite gave it that name, or if no member has the
 * flag yet. A guest or a witness never gets it. */
static enum join_outcome prepare_invited(struct replica *replica, struct candidate *candidate)
{
        const struct raft_invite *invite = candidate->invite;
        struct raft_member *member = &candidate->member;
        enum join_outcome outcome =
                join_name_invited(replica, candidate, find_absent_member(replica, &candidate->proof->signer));

        member->witness = invite->witness;
        member->guest = invite->guest;
        if (outcome == JOIN_OK)
                outcome = claim_name(replica, candidate);
        if (candidate->replaced)
                member->preferred = candidate->replaced->preferred;
        else if (strcmp(member->name, "leader") == 0)
                member->preferred = invite->name[0] || !has_preferred(raft_configuration(replica->raft));
        member->preferred = member->preferred && !member->guest && !member->witness;
        return outcome;
}

/* A candidate without an invite gets the name and the role that it asks for. */
static enum join_outcome prepare_uninvited(struct replica *replica, struct candidate *candidate)
{
        candidate->member.witness = candidate->message->witness;
        candidate->member.preferred = candidate->message->preferred;
        memcpy(candidate->member.name, candidate->message->name, sizeof(candidate->member.name));
        return claim_name(replica, candidate);
}

/* A member can invite its own successor (K6). The successor then shows two things: a code that names the member's key,
 * and a signature that was made with the member's key. Returns that member, or NULL if the candidate lacks either.
 *
 * A guest may not invite a successor. The key of each replaced member goes into the list of revoked keys, and that list
 * has a limited size. By replacing itself again and again, a guest could push all other keys out of the list. */
static const struct raft_member *find_predecessor(const struct replica *replica, const struct candidate *candidate)
{
        const struct digest *signer = &candidate->proof->signer;
        const struct raft_member *member = find_by_key(replica, signer);

        return member && !member->guest && invite_code_replaces(candidate->message->secret, signer) ? member : NULL;
}

/* The candidate takes over the name and the role of its predecessor. That member was stopped only a moment ago, so
 * its link may still be open. In that case the candidate is told to ask again. */
static enum join_outcome prepare_successor(const struct replica *replica, struct candidate *candidate,
                                           const struct raft_member *predecessor)
{
        candidate->replaced = predecessor;
        candidate->member.witness = predecessor->witness;
        candidate->member.preferred = predecessor->preferred;
        memcpy(candidate->member.name, predecessor->name, sizeof(predecessor->name));
        return is_connected(replica, predecessor) ? JOIN_LATER : JOIN_OK;
}

/* True if the candidate is a member that has lost only its database. It then asks without an invite, under its old name
 * and with its old key. */
static bool has_lost_database(const struct replica *replica, const struct candidate *candidate)
{
        const struct raft_member *member = find_absent_member(replica, &candidate->member.key);

        return member && !candidate->message->invited && strcmp(member->name, candidate->message->name) == 0;
}

/* Decides whether the candidate may join, and fills in candidate->member. */
static enum join_outcome judge_candidate(struct replica *replica, struct candidate *candidate,
                                         struct node_message *reply)
{
        const struct raft_configuration *configuration = raft_configuration(replica->raft);
        const bool has_code = candidate->message->invited;
        const struct raft_member *predecessor = find_predecessor(replica, candidate);
        const enum join_outcome key_outcome = check_key(configuration, &candidate->member.key);

        /* Each candidate needs a new key, except a member that has lost its database. */
        if (key_outcome != JOIN_OK && !has_lost_database(replica, candidate))
                return key_outcome;
        if (!has_code)
                return candidate->may_join_uninvited ? prepare_uninvited(replica, candidate) : JOIN_NO_INVITE;
        if (predecessor)
                return prepare_successor(replica, candidate, predecessor);

        /* Any other code must be that of an invite. */
        candidate->invite = raft_configuration_find_invite(configuration, candidate->invite_hash);
        const enum join_outcome invite_outcome = check_invite(replica, candidate->invite, reply);
        if (invite_outcome != JOIN_OK)
                return invite_outcome;
        /* The "entrance" records with which invite and from which host the member joins. If a member with the same
         * entrance was removed, its host is "barred": it cannot use that invite again. */
        if (configuration->level >= LEVEL_ENTRANCE && candidate->message->host != 0)
                candidate->member.entrance =
                        (struct raft_entrance){ .invite = bytes_load_u64(candidate->invite_hash->bytes),
                                                .host = candidate->message->host };
        if (raft_configuration_is_barred(configuration, &candidate->member.entrance))
                return JOIN_BARRED;
        return prepare_invited(replica, candidate);
}

/* --- the request --- */

/* Proposes the entry that adds the candidate as a learner. Returns the new member's id, or 0 if the configuration
 * cannot change now. */
static uint64_t propose_learner(struct replica *replica, struct candidate *candidate)
{
        const char *uninvited_remark = candidate->proof->is_local ? "" : " without an invite";
        char cause[RAFT_CAUSE_BYTES + 1];

        if (!raft_may_change(replica->raft))
                return 0;
        if (raft_configuration(replica->raft)->level >= LEVEL_ENTRANCE)
                candidate->member.users = join_identify_users(raft_configuration(replica->raft), candidate);
        /* First put this node's own address into the log. If this node later loses its database, it no longer knows the
         * other members, and cannot dial them. They then need this address to dial this node. */
        replica_propose_own_address(replica);
        (void)snprintf(cause, sizeof(cause), "%s%s joined%s", candidate->replaced ? "a new " : "",
                       candidate->member.name, candidate->invite ? ", invited" : uninvited_remark);
        return raft_add_learner(replica->raft, &candidate->member, candidate->replaced ? candidate->replaced->id : 0,
                                candidate->invite ? &candidate->invite->secret : NULL, cause);
}

/* Tells the candidate to ask the leader instead, if this node knows the leader's address. */
static enum join_outcome redirect_to_leader(const struct replica *replica, struct node_message *reply)
{
        uint64_t leader = raft_leader(replica->raft);
        const struct directory_change *known = leader != 0 ? directory_find(&replica->directory, leader) : NULL;
        const struct raft_member *member = raft_configuration_find(raft_configuration(replica->raft), leader);

        if (!known)
                return JOIN_LATER;
        memcpy(reply->address, known->address, sizeof(reply->address));
        if (member)
                reply->key = member->key;
        return JOIN_ELSEWHERE;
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

/* Adds the member's address to the reply, if the member is connected. The process that asked has the same key as the
 * member, so it may be running on a copy of the member's files. It can find out whether it is such a copy by connecting
 * to the address. */
static void add_member_address(const struct replica *replica, const struct raft_member *member,
                               struct node_message *reply)
{
        const char *address = member && is_connected(replica, member) ? replica_address(replica, member->id) : NULL;

        (void)snprintf(reply->address, sizeof(reply->address), "%s", address ? address : "");
}

/* The candidate's database belongs to a member already, so this is a repeated request. The candidate gets JOIN_WELCOME
 * again, unless its key differs from that member's. */
static enum join_outcome check_same_key(const struct raft_member *member, const struct digest *key)
{
        bool are_both_known = !digest_is_null(key) && !digest_is_null(&member->key);

        return are_both_known && !digest_equal(key, &member->key) ? JOIN_COPY : JOIN_OK;
}

/* "admitted" is the member that the candidate has become through an earlier request, or NULL. */
static enum join_outcome judge_request(struct replica *replica, struct candidate *candidate,
                                       const struct raft_member *admitted, struct node_message *reply)
{
        if (raft_role(replica->raft) != RAFT_LEADER)
                return redirect_to_leader(replica, reply);
        if (!replica_may_decide(replica))
                return JOIN_LATER;
        return admitted ? check_same_key(admitted, &candidate->member.key) : judge_candidate(replica, candidate, reply);
}

/* Makes the candidate wait for its JOIN_WELCOME until the entry at this index is committed. */
static void welcome_after_commit(struct replica *replica, const struct replica_origin *origin,
                                 const struct node_message *message, uint64_t new_member, uint64_t index)
{
        replica_propose_address(replica, new_member, message->address, "", false);

        struct join *join = question_add(replica, &join_kind, sizeof(*join), 0, origin, replica->now + LIMIT_HELLO_MS);
        join->request_kind = message->kind;
        join->new_member = new_member;
        question_wait(replica, &join->question, FOR_COMMIT, index);
}

static void admit_and_welcome(struct replica *replica, const struct replica_origin *origin, struct candidate *candidate)
{
        uint64_t id = propose_learner(replica, candidate); /* a member's id is the index of its entry */

        if (id != 0)
                welcome_after_commit(replica, origin, candidate->message, id, id);
        else
                answer_join(replica, origin, candidate->message->kind, &(struct node_message){ .join = JOIN_LATER });
}

void replica_enter(struct replica *replica, const struct replica_origin *origin, const struct node_message *message,
                   const struct link_proof *proof, const struct digest *invite_hash, bool allow_insecure)
{
        const struct raft_configuration *configuration = raft_configuration(replica->raft);
        /* An incarnation identifies a database, so this finds a candidate that was admitted before, and asks again. */
        const struct raft_member *admitted = raft_configuration_find_incarnation(configuration, message->incarnation);
        struct candidate candidate = { .message = message, .proof = proof, .invite_hash = invite_hash };
        struct node_message reply = { 0 };

        candidate.may_join_uninvited = proof->is_local || allow_insecure;
        candidate.member.incarnation = message->incarnation;
        /* The new member gets the key that its link has proved. A candidate on this host may link without proving a
         * key, and is then believed when it names its key in the message. */
        if (configuration->level >= LEVEL_KEYS)
                candidate.member.key = proof->is_local && digest_is_null(&proof->key) ? message->key : proof->key;

        reply.join = judge_request(replica, &candidate, admitted, &reply);
        if (reply.join != JOIN_OK) {
                if (reply.join == JOIN_COPY)
                        add_member_address(replica, find_by_key(replica, &candidate.member.key), &reply);
                answer_join(replica, origin, message->kind, &reply);
        } else if (admitted) {
                /* The entry that admitted it may still be uncommitted, so wait for the newest configuration. */
                welcome_after_commit(replica, origin, message, admitted->id, configuration->index);
        } else if (message->wants_offer) {
                reply = describe_member(&candidate.member, JOIN_OFFER);
                reply.name_is_free = candidate.may_choose_name;
                answer_join(replica, origin, message->kind, &reply);
        } else {
                admit_and_welcome(replica, origin, &candidate);
        }
}

/* --- when the entry is committed --- */

static void answer_question(struct replica *replica, struct question *question, const struct node_message *reply)
{
        answer_join(replica, &question->origin, ((struct join *)question)->request_kind, reply);
        question_drop(replica, question);
}

/* Sends JOIN_WELCOME with the configuration, from which the new member learns the other members and their keys. */
static void answer_welcome(struct replica *replica, struct question *question)
{
        const struct raft_configuration *configuration = raft_configuration_at(replica->raft, replica->applied);
        const struct raft_member *member =
                raft_configuration_find(configuration, ((struct join *)question)->new_member);
        struct node_message reply = { .join = JOIN_LATER };

        if (member) { /* the new member may have been removed again already */
                bytes_clear(&replica->join_configuration);
                raft_configuration_put(&replica->join_configuration, configuration);
                reply = describe_member(member, JOIN_WELCOME);
                add_member_address(replica, member, &reply);
                /* dlockd/admission.c signs this key, to vouch for the new member. A guest gets no such signature. */
                reply.key = member->guest ? (struct digest){ { 0 } } : member->key;
                reply.configuration_index = configuration->index;
                reply.configuration = replica->join_configuration.data;
                reply.configuration_size = replica->join_configuration.size;
        }
        answer_question(replica, question, &reply);
}

/* Tells the candidate to ask again, because this node has lost its leadership, or could not commit the entry in
 * time. */
static void answer_later(struct replica *replica, struct question *question)
{
        answer_question(replica, question, &(struct node_message){ .join = JOIN_LATER });
}

/* A join waits FOR_COMMIT from the start. It gets into FOR_LEADER only if this node stops leading. So "decide" and
 * "forward" are called only after that, and both tell the candidate to ask again. */
static const struct question_kind join_kind = {
        .decide = answer_later, .forward = answer_later, .wake = answer_welcome, .expire = answer_later
};
