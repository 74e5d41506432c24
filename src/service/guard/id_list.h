/* id_list.h - a short list of ids without spaces, such as "58" for a mount or "0:45" for a device.
 *
 * A zeroed struct is the empty list. Nobody frees a list: like a phrase, it lasts until the PHRASE_SCOPE ends in which
 * it was made (base/phrase.h). Add to a list only in that scope, and before it is copied. */
#pragma once

#include <stdbool.h>
#include <string.h>

#include "base/phrase.h"

struct id_list {
        char *text; /* each id has a space on both sides, as in " 31  58 "; NULL or "": there is none */
};

static inline bool id_list_is_empty(struct id_list list)
{
        return !list.text || list.text[0] == '\0';
}

static inline bool id_list_has(struct id_list list, const char *id)
{
        return !id_list_is_empty(list) && strstr(list.text, phrase(" %s ", id));
}

static inline void id_list_add(struct id_list *list, const char *id)
{
        if (!list->text)
                list->text = "";
        phrase_add(&list->text, " %s ", id);
}

/* Returns a new list with the ids of both. */
static inline struct id_list id_list_join(struct id_list one, struct id_list two)
{
        return (struct id_list){ .text = phrase("%s%s", one.text ?: "", two.text ?: "") };
}
