/* admission.c - decides which nodes may link to this one.
 *
 * The configuration lists each member with the hash of its public key. The fields "key" and "signer" are such hashes. A
 * process on another host is accepted as a member only if it proves on the link that it has the matching private key
 * (SAFETY.md K1). A process on this host needs no key if the kernel says that root or this node's user runs it.
 *
 * A node that was off for a while has an old configuration, and would refuse the members that have joined since. Two
 * things prevent that. First, members send each other their newest committed configuration when they link. The receiver
 * uses this "heard" configuration until its own log has caught up. Second, the leader signs the key of each new member.
 * So a node that knows that leader's key can accept the new member, although the new member is not in its
 * configuration. */
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "replica/internal.h"

/* --- who is a member --- */

/* True if this node's log has the entry of the heard configuration. It is not enough that the log has some entry at
 * that index. That entry may be an uncommitted one of an old leader, and the cluster may have committed another in its
 * place. So the bodies are compared. */
static bool has_heard_entry(const struct replica *replica)
{
        const struct raft_entry *entry = raft_entry_at(replica->raft, replica->heard_members->index);

        return entry && entry->size == replica->heard_body.size &&
               memcmp(entry->body, replica->heard_body.data, entry->size) == 0;
}

/* True if the heard configuration is newer than what this node's own log says about the members. */
static bool uses_heard_members(const struct replica *replica)
{
        return replica->heard_members && replica->heard_members->index > raft_commit(replica->raft) &&
               !has_heard_entry(replica);
}

const struct raft_configuration *replica_members(const struct replica *replica)
{
        return uses_heard_members(replica) ? replica->heard_members : raft_configuration(replica->raft);
}

/* Either may be NULL. If both have the same id, the newer one wins. */
static const struct raft_member *pick_lower_id(const struct raft_member *newer, const struct raft_member *older)
{
        if (!newer)
                return older;
        if (older && older->id < newer->id)
                return older;
        return newer;
}

/* Returns the member with the lowest id above the parameter "after", or NULL. A member whose removal is not committed
 * yet still counts, because that entry may never be committed. */
const struct raft_member *replica_next_member(const struct replica *replica, uint64_t after)
{
        const struct raft_member *member = raft_configuration_next(replica_members(replica), after);

        if (uses_heard_members(replica))
                return member;

        const struct raft_configuration *committed = raft_configuration_at(replica->raft, raft_commit(replica->raft));
        return pick_lower_id(member, raft_configuration_next(committed, after));
}

const struct raft_member *replica_find_member(const struct replica *replica, uint64_t node)
{
        const struct raft_member *member = node != 0 ? replica_next_member(replica, node - 1) : NULL;

        return member && member->id == node ? member : NULL;
}

/* Stores a committed configuration that another node has sent, unless this node knows a newer one. "index" is the index
 * of its log entry. Returns false if the body is malformed. */
bool replica_hear_members(struct replica *replica, uint64_t index, const void *body, size_t size)
{
        _cleanup_free_ struct raft_configuration *configuration = raft_configuration_get(index, body, size);

        if (!configuration)
                return false;
        if (index <= raft_commit(replica->raft) || (replica->heard_members && index <= replica->heard_members->index))
                return true;
        free(replica->heard_members);
        replica->heard_members = TAKE_POINTER(configuration);
        bytes_clear(&replica->heard_body);
        bytes_put(&replica->heard_body, body, size);
        return true;
}

/* Sends the newest committed configuration to the other node. That node may have been off while members joined, and
 * would otherwise refuse their links. */
void replica_tell_members(struct replica *replica, uint64_t node)
{
        const struct raft_configuration *newest = raft_configuration_at(replica->raft, raft_commit(replica->raft));
        struct node_message message = { .kind = NODE_MEMBERS };
        _cleanup_(bytes_done) struct bytes body = { 0 };

        if (replica->heard_members && replica->heard_members->index > newest->index)
                newest = replica->heard_members;
        if (newest->level < LEVEL_KEYS)
                return;
        raft_configuration_put(&body, newest);
        message.configuration_index = newest->index;
        message.configuration = body.data;
        message.configuration_size = body.size;
        replica_send(replica, node, &message);
}

/* --- who may link --- */

/* A cluster uses keys once all its members are upgraded to LEVEL_KEYS. */
static bool must_prove_key(const struct replica *replica, const struct link_proof *proof)
{
        return replica_members(replica)->level >= LEVEL_KEYS && !proof->is_local;
}

/* True if a known member that is not a guest has signed the key of the node that wants to link. The leader that
 * admitted that node made the signature. With the signature, a new node can link to this one even if no other member is
 * left that could send a newer configuration. */
static bool is_vouched_for(const struct replica *replica, const struct link_proof *proof)
{
        const struct raft_member *member = replica_next_member(replica, 0);

        if (digest_is_null(&proof->signer))
                return false;
        while (member && !digest_equal(&member->key, &proof->signer))
                member = replica_next_member(replica, member->id);
        return member && !member->guest;
}

/* Returns the index up to which this node knows all committed changes of the members. */
static uint64_t get_known_index(const struct replica *replica)
{
        return uses_heard_members(replica) ? replica->heard_members->index : raft_commit(replica->raft);
}

/* The other node claims an id that is not in the configuration. */
static enum replica_verdict judge_stranger(const struct replica *replica, uint64_t node, const struct link_proof *proof)
{
        /* A node's id is the index of the entry that admitted it. So this one has joined, and was removed since. */
        if (node <= get_known_index(replica))
                return REPLICA_GONE;
        /* It may have joined while this node was off. */
        if (!must_prove_key(replica, proof) || is_vouched_for(replica, proof))
                return REPLICA_LINK;
        return REPLICA_NOT_YET;
}

/* The other node wants to join, which join.c decides later. Any key will do, because the configuration has none for it
 * yet. A link without a key is "plain", which means that it is not encrypted. */
static enum replica_verdict judge_newcomer(const struct replica *replica, const struct link_proof *proof)
{
        if (must_prove_key(replica, proof) && digest_is_null(&proof->key))
                return REPLICA_PLAIN;
        return REPLICA_LINK;
}

/* A process on another host must prove the member's key on an encrypted link (SAFETY.md K1). A member that joined below
 * LEVEL_KEYS may have no key in the configuration yet, and then need not prove one. */
static enum replica_verdict judge_key(const struct raft_member *member, const struct link_proof *proof)
{
        if (proof->is_local || digest_is_null(&member->key))
                return REPLICA_LINK;
        if (digest_is_null(&proof->key))
                return REPLICA_PLAIN;
        return digest_equal(&member->key, &proof->key) ? REPLICA_LINK : REPLICA_OTHER_KEY;
}

static enum replica_verdict judge_member(const struct replica *replica, const struct raft_member *member,
                                         struct id128 incarnation, const struct link_proof *proof)
{
        const struct raft_member *self = replica_find_member(replica, raft_id(replica->raft));

        if (!id128_equal(member->incarnation, incarnation))
                return REPLICA_OTHER_DATABASE;
        /* A guest is a member that is not trusted. It links only to trusted ones. */
        if (member->guest && self && self->guest)
                return REPLICA_BOTH_GUESTS;
        return judge_key(member, proof);
}

/* Decides whether another process may link to this node. "node" is the member id that the process claims. "incarnation"
 * identifies its database, and "level" is the highest feature level that its program understands. "proof" says what the
 * link has proved about the process. */
enum replica_verdict replica_judge(const struct replica *replica, uint64_t node, struct id128 incarnation,
                                   unsigned level, const struct link_proof *proof)
{
        const struct raft_configuration *members = replica_members(replica);
        const struct raft_member *member = replica_find_member(replica, node);

        if (raft_id(replica->raft) == 0 || members->count == 0)
                return REPLICA_LINK; /* this node has not joined yet, so it knows no members */
        if (level < members->level)
                return REPLICA_OUTDATED;
        if (node == 0) /* it has no id yet */
                return judge_newcomer(replica, proof);
        if (!member)
                return judge_stranger(replica, node, proof);
        return judge_member(replica, member, incarnation, proof);
}

/* --- the keys of members that joined before there were keys --- */

/* A member has sent the hash of its public key. The leader records that hash in the configuration. */
void replica_key_message(struct replica *replica, uint64_t node, const struct digest *key)
{
        if (raft_role(replica->raft) == RAFT_LEADER)
                (void)raft_set_key(replica->raft, node, key); /* if this fails now, the member sends its key again */
}

static bool is_own_key_missing(const struct replica *replica)
{
        const struct raft_configuration *configuration = raft_configuration(replica->raft);
        const struct raft_member *self = raft_configuration_find(configuration, raft_id(replica->raft));

        if (configuration->level < LEVEL_KEYS || !self)
                return false;
        return digest_is_null(&self->key) && !digest_is_null(&replica->settings.key);
}

/* Sends the hash of this node's key to the leader again and again, until the configuration has it. */
void replica_tell_key(struct replica *replica)
{
        if (!is_own_key_missing(replica) || replica->leader == 0 || replica->now < replica->key_next)
                return;
        replica->key_next = replica->now + REPLICA_REPEAT_MS;
        if (replica->leader == raft_id(replica->raft))
                replica_key_message(replica, raft_id(replica->raft), &replica->settings.key);
        else
                replica_send(replica, replica->leader,
                             &(struct node_message){ .kind = NODE_KEY, .key = replica->settings.key });
}
