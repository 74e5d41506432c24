/* sentence_admission.c - what scenarios say of keys, invites and guests. */
#include "sim/sentence.h"

#include <string.h>

static bool invites(struct sim *sim, const struct words *words)
{
        (void)admission_invite(sim, words->n, "", (uint16_t)words->number, false);
        return true;
}

static bool invites_a_guest(struct sim *sim, const struct words *words)
{
        (void)admission_invite(sim, words->n, "", 1, true);
        return true;
}

static bool cancels_invite(struct sim *sim, const struct words *words)
{
        admission_cancel(sim, words->n, false);
        return true;
}

static bool cancels_invites(struct sim *sim, const struct words *words)
{
        admission_cancel(sim, words->n, true);
        return true;
}

static bool hears_of_no_invite(struct sim *sim, const struct words *words)
{
        (void)words;
        return sim->told == ADMIN_NO_SUCH_INVITE;
}

static bool invite_is_open(struct sim *sim, const struct words *words)
{
        (void)words;
        return sim->told == ADMIN_DONE;
}

static bool has_invite(struct sim *sim, const struct words *words)
{
        words->n->invite = sim->invite_last;
        words->n->told_at_join = 0;
        return !words->n->replica;
}

static bool has_other_key(struct sim *sim, const struct words *words)
{
        (void)sim;
        words->n->has_other_key = true;
        return !words->n->replica;
}

static bool borrows_name(struct sim *sim, const struct words *words)
{
        (void)sim;
        words->n->namesake = words->m;
        return !words->n->replica;
}

/* With the key, and a database of its own. */
static bool joins_with_key_of(struct sim *sim, const struct words *words)
{
        if (words->n->replica)
                return false;
        disk_empty(sim, words->n);
        words->n->disk.incarnation = words->m->disk.incarnation;
        return true;
}

static bool is_linked(struct sim *sim, const struct words *words)
{
        (void)sim;
        return words->n->replica && words->m->disk.node != 0 && raft_is_linked(raft_of(words->n), words->m->disk.node);
}

static bool is_not_linked(struct sim *sim, const struct words *words)
{
        return !is_linked(sim, words);
}

static bool is_refused(struct sim *sim, const struct words *words)
{
        static const char *const reasons[] = { [JOIN_NO_INVITE] = "uninvited", [JOIN_UNKNOWN_CODE] = "unknown",
                                               [JOIN_USED] = "used",           [JOIN_EXPIRED] = "expired",
                                               [JOIN_REVOKED] = "revoked",     [JOIN_COPY] = "copy",
                                               [JOIN_BARRED] = "barred",       [JOIN_NAME_TAKEN] = "taken" };
        enum join_outcome told = words->n->told_at_join;

        if (told == JOIN_WELCOME)
                sim_fail(sim, "node %u is let in", words->n->number + 1);
        return told != 0 && told < (int)ARRAY_SIZE(reasons) && reasons[told] && strcmp(reasons[told], words->word) == 0;
}

static bool is_guest(struct sim *sim, const struct words *words)
{
        const struct raft_member *member = member_of(sim, words->n);

        return member && member->guest;
}

static bool invites_in_place(struct sim *sim, const struct words *words)
{
        (void)admission_invite(sim, words->n, words->m->name, 1, true);
        return true;
}

/* With the same client id as before. */
static bool works_on_guest(struct sim *sim, const struct words *words)
{
        (void)sim;
        return words->n->replica && replica_guest_tag(words->n->replica, words->c->guest_tag);
}

static bool asks_to_remove(struct sim *sim, const struct words *words)
{
        const struct raft_member *member = member_of(sim, words->m);

        if (member)
                admission_remove(sim, words->n, member->name);
        return member;
}

static bool hears_of_last_server(struct sim *sim, const struct words *words)
{
        (void)words;
        return sim->told == ADMIN_LAST_VOTER;
}

const struct sentence sentences_admission[] = {
        { "node N invites a guest in the place of node M", DO, invites_in_place },
        { "C works on the guest node N", DO, works_on_guest },
        { "node N is asked to remove node M", DO, asks_to_remove },
        { "the operator hears that it is the last server", UNTIL, hears_of_last_server },
        { "node N invites # nodes", DO, invites },
        { "node N invites a guest", DO, invites_a_guest },
        { "node N cancels the invite", DO, cancels_invite },
        { "node N cancels all invites", DO, cancels_invites },
        { "the operator hears of no such invite", UNTIL, hears_of_no_invite },
        { "the invite is open", UNTIL, invite_is_open },
        { "node N has the invite", DO, has_invite },
        { "node N has another key", DO, has_other_key },
        { "node N gets the key of node M", DO, joins_with_key_of },
        { "node N has the name of node M", DO, borrows_name },
        { "node N is linked to node M", UNTIL, is_linked },
        { "node N is not linked to node M", NOW, is_not_linked },
        { "node N is refused: W", UNTIL, is_refused },
        { "node N is a guest", UNTIL, is_guest },
        { .pattern = NULL },
};
