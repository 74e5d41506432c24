/* trouble.h - the troubles of one host, as text. See trouble/README.md.
 *
 * A trouble is "KIND,KEY,SINCE,COMMAND,TEXT;". Later versions may add values before the semicolon. Each value has %XX
 * in the place of a separator, a space or a percent sign. So a list of troubles is one word. */
#pragma once

#include "base/bytes.h"

/* In the place of an empty list, and of one that is not known. */
#define TROUBLES_NONE "ok"
#define TROUBLES_UNKNOWN "-"
/* The longest list that a node tells. */
#define TROUBLES_BYTES_MAX 8192
/* The key of the last trouble in a list that was cut. */
#define TROUBLE_KEY_MORE "more-troubles"

/* The kinds of a node with too many connections. People see both as "host-trouble", but the alarm knows that the second
 * is worse (ADD-ONS.md N7). */
#define TROUBLE_KIND_NEARLY_FULL "node-nearly-full"
#define TROUBLE_KIND_FULL "node-full"
/* A job of root in a named table could not start. The command that applies such a table has no --user. */
#define TROUBLE_KIND_ROOT_TABLE "root-table"

struct trouble {
        char kind[32]; /* a word of problem_kind_name. "", or a word that the reader does not know: "host-trouble" */
        char key[160]; /* what is in trouble, such as a unit. A host has one trouble for each key */
        uint64_t since_wall_ms;
        char command[384]; /* to be typed on that host */
        char text[384];    /* follows "On HOST, ", and has no full stop */
};

void trouble_put(struct bytes *list, const struct trouble *trouble);
/* Reads the first trouble of *list, and moves *list behind it. False: there is none, or it is malformed. */
bool trouble_next(const char **list, struct trouble *ret_trouble);
/* Drops troubles from the end until the list has at most size bytes. The last one then says so. */
void trouble_cut(struct bytes *list, size_t size);
