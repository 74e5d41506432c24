#include "report/harms.h"

#include <string.h>

#include "base/cleanup.h"
#include "base/phrase.h"
#include "base/text.h"

#define KEY "harms="
/* The lowest degree is stored as the word of the next one, followed by a second word. */
#define ONLY_RESTARTED "unsteady,only-restarted"

/* The cluster stores these words, so they never change. */
static const struct {
        enum harm harm;
        const char *word;
} words[] = {
        { HARM_UNSTEADY, "unsteady" },   { HARM_FAILING, "failing" }, { HARM_DOWN, "down" },
        { HARM_HANGING, "hanging" },     { HARM_SETUP, "setup" },     { HARM_UNGUARDED, "unguarded" },
        { HARM_UNSTOPPED, "unstopped" },
};

struct harms harms_of_degree(enum harm degree)
{
        const unsigned lower = degree - 1U;
        const unsigned said = degree | lower;

        return (struct harms){ .said = said, .lasting = said, .ended = HARM_DEGREES & ~said };
}

const char *harms_format(unsigned set)
{
        char *list = "";

        if ((set & HARM_DEGREES) == HARM_RESTARTED)
                phrase_join(&list, ",", ONLY_RESTARTED);
        for (size_t i = 0; i < ARRAY_SIZE(words); i++)
                if (set & words[i].harm)
                        phrase_join(&list, ",", words[i].word);
        return phrase(KEY "%s", list);
}

bool harms_parse(const char *text, unsigned *ret_set)
{
        PHRASE_SCOPE;
        const char *list = text_after(text, KEY);

        if (!list)
                return false;
        *ret_set = 0;
        for (size_t i = 0; i < ARRAY_SIZE(words); i++)
                if (strstr(phrase(",%s,", list), phrase(",%s,", words[i].word)))
                        *ret_set |= words[i].harm;
        if (*ret_set & HARM_UNSTEADY)
                *ret_set |= HARM_RESTARTED;
        if (text_after(list, ONLY_RESTARTED))
                *ret_set &= ~(unsigned)HARM_UNSTEADY;
        return true;
}
