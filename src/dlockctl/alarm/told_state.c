#include "told_state.h"

#include <string.h>

#include "base/phrase.h"

/* If the text is too long for a lock's state, this cuts it at the end of a word. */
static const char *fit_state(const char *text)
{
        if (!text || strlen(text) <= DLOCK_STATE_MAX)
                return text;
        const char *space = memrchr(text, ' ', DLOCK_STATE_MAX - strlen("..."));
        return space ? phrase("%.*s ...", (int)(space - text), text) : NULL;
}

const char *told_state_format(const struct problem *problem, unsigned harms)
{
        if (problem->topic != TOPIC_HOST)
                return harms_format(harms);
        if (harms == 0)
                return fit_state(problem->report);
        return fit_state(phrase("%s %s", harms_format(harms), problem->report));
}

void told_state_parse(const char *state, struct told *told)
{
        char *rest = phrase("%s", state);
        const char *first_word = strsep(&rest, " ");

        told->harms = 0;
        told->has_harms = harms_parse(first_word, &told->harms);
        if (told->has_harms)
                told->report = rest ?: "";
        else
                told->report = phrase("%s", state);
}
