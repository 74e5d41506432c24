/* sentence_state.c - holders change their states, and nodes show them. */
#include <stdio.h>
#include <string.h>

#include "sim/sentence.h"

/* The later requests of this client have that state. */
static bool sets_state(struct sim *sim, const struct words *words)
{
        (void)sim;
        (void)snprintf(words->c->state, sizeof(words->c->state), "%s", words->word);
        return true;
}

static bool claims_host(struct sim *sim, const struct words *words)
{
        (void)sim;
        words->c->claims_removed = strcmp(words->word, "removed") == 0;
        words->c->claims_verified = strcmp(words->word, "verified") == 0;
        return words->c->claims_removed || words->c->claims_verified;
}

static bool changes_state(struct sim *sim, const struct words *words)
{
        client_ask(sim, words->c, words->n, LOCK_CHANGE_STATE, words->lock);
        return asked(sim, words->n);
}

/* The holder must still have its note, too. */
static bool has_state(const struct words *words, const char *state)
{
        struct lock_name name = { .size = sizeof("lock/a") - 1, .text = "lock/a" };
        struct lock_view view;
        struct holder holder;

        name.text[name.size - 1] = (char)('a' + words->lock);
        return words->n->replica && lock_table_find(replica_table(words->n->replica), &name, &view) &&
               holder_get(view.holder, &holder) && *holder.note && strcmp(holder.state, state) == 0;
}

static bool shows_state(struct sim *sim, const struct words *words)
{
        (void)sim;
        return has_state(words, words->word);
}

static bool shows_no_state(struct sim *sim, const struct words *words)
{
        (void)sim;
        return has_state(words, "");
}

const struct sentence sentences_state[] = {
        { "C has the state W", DO, sets_state },
        { "C says that its host is W", DO, claims_host },
        { "C changes the state of L at node N", DO, changes_state },
        { "node N shows L as W", UNTIL, shows_state },
        { "node N shows L without a state", UNTIL, shows_no_state },
        { .pattern = NULL },
};
