/* requester.h - who made a request, in a line of the history: "uid:1000 on web1: nightly backup". */
#pragma once

#include "base/holder.h"
#include "format/principal.h"

struct requester {
        char user[80], host[80]; /* "": not known. A "?" follows a host that is in doubt */
        const char *note;        /* points into the text; "": none */
};

/* Appends to text, and may cut it inside a character. */
void requester_add(char *text, size_t size, const char *principal, const struct holder *holder, bool doubts_host);
bool requester_parse(const char *text, struct requester *ret_who);
/* For an event of the history that takes locks away: reads the operator from its detail. That is "at once, uid:0 on
 * web1: why" for a break, and "uid:33 evicted by uid:0 on web1: why" for an evict. False: it is of another kind. */
bool requester_find_operator(const char *kind, const char *detail, struct requester *ret_who);
/* Reads the first "uid:1000 on web1" or "uid:1000@web1" in text, without the note. Returns its start, or NULL. */
const char *requester_find(const char *text, struct requester *ret_who);
