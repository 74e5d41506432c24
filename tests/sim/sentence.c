/* sentence.c - finds the sentence of a scenario in the lists, and does what it says. */
#include "sentence.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/parse.h"

/* What a scenario waits for comes within this time, or never. */
#define WAIT_MS 20000

static bool take_node(struct sim *sim, const char *text, struct sim_node **ret_node)
{
        uint64_t number;

        if (!parse_u64(text, &number) || number == 0 || number > sim->node_count)
                return false;
        *ret_node = &sim->nodes[number - 1];
        return true;
}

/* ann, bob, cid, dan, eve */
static bool take_client(struct sim *sim, const char *text, struct sim_client **ret_client)
{
        unsigned number = (unsigned)(text[0] - 'a');

        if (number >= SIM_CLIENTS || !islower((unsigned char)text[0]))
                return false;
        *ret_client = &sim->clients[number];
        (*ret_client)->number = number;
        (*ret_client)->clock_rate = 1000;
        return true;
}

static bool take_lock(const char *text, unsigned *ret_lock)
{
        if (strncmp(text, "lock/", 5) != 0 || text[5] < 'a' || text[5] >= 'a' + SIM_LOCKS || text[6] != 0)
                return false;
        *ret_lock = (unsigned)(text[5] - 'a');
        return true;
}

static bool take_word(struct sim *sim, const char *pattern, const char *text, struct words *words)
{
        if (pattern[0] == 0 || pattern[1] != 0 || islower((unsigned char)pattern[0]))
                return strcmp(pattern, text) == 0;
        switch (pattern[0]) {
        case 'N':
                return take_node(sim, text, &words->n);
        case 'M':
                return take_node(sim, text, &words->m);
        case 'C':
                return take_client(sim, text, &words->c);
        case 'D':
                return take_client(sim, text, &words->d);
        case 'L':
                return take_lock(text, &words->lock);
        case 'W':
                words->word = text;
                return true;
        case '#':
                return parse_u64(text, &words->number);
        }
        return false;
}

/* Word by word; text is kept cut into words in COPY, which words may point into. */
static bool fits(struct sim *sim, const char *pattern, char *copy, struct words *words)
{
        char wanted[128], *wanted_rest, *rest;
        const char *word, *part;

        (void)snprintf(wanted, sizeof(wanted), "%s", pattern);
        word = strtok_r(copy, " ", &rest);
        part = strtok_r(wanted, " ", &wanted_rest);
        while (word && part) {
                if (!take_word(sim, part, word, words))
                        return false;
                word = strtok_r(NULL, " ", &rest);
                part = strtok_r(NULL, " ", &wanted_rest);
        }
        return !word && !part;
}

static void say(struct sim *sim, const struct sentence *sentence, const struct words *words, unsigned wait_ms)
{
        uint64_t until = sim->now + (uint64_t)wait_ms * MS;

        switch (sentence->mode) {
        case NOW:
                if (!sentence->say(sim, words))
                        sim_fail(sim, "it is not so");
                return;
        case DO:
                if (!sentence->say(sim, words))
                        sim_fail(sim, "that cannot be done");
                return;
        case UNTIL:
                while (!sentence->say(sim, words))
                        if (!run_step(sim) || sim->now > until) {
                                node_tell_all(sim);
                                sim_fail(sim, "it is not so after %u ms", wait_ms);
                        }
                return;
        }
}

bool sentence_do(struct sim *sim, const char *text)
{
        static const struct sentence *const lists[] = { sentences_node, sentences_net, sentences_client, sentences_admission, sentences_rules,
                                                        sentences_job, sentences_due, sentences_state, sentences_fixed, sentences_damage, sentences_reason,
                                                        sentences_shown };
        unsigned wait_ms = WAIT_MS;
        int size = 0;

        if (sscanf(text, "within %u ms %n", &wait_ms, &size) == 1)
                text += size;
        for (size_t i = 0; i < ARRAY_SIZE(lists); i++)
                for (const struct sentence *sentence = lists[i]; sentence->pattern; sentence++) {
                        struct words words = { 0 };
                        char copy[256];

                        (void)snprintf(copy, sizeof(copy), "%s", text);
                        if (!fits(sim, sentence->pattern, copy, &words))
                                continue;
                        say(sim, sentence, &words, wait_ms);
                        return true;
                }
        return false;
}
