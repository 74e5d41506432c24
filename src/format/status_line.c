/* status_line.c - writes and parses the one-line status of a node, such as "leader, term 3, commit 120". */
#include "format/status_line.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/parse.h"
#include "base/text.h"

#define NO_MAJORITY ", no majority"

static const char *const roles[] = {
        [STATUS_OTHER] = "",          [STATUS_JOINING] = "joining a cluster",
        [STATUS_LEADER] = "leader",   [STATUS_FOLLOWER] = "follower",
        [STATUS_LEARNER] = "learner",
};

const char *status_line_format(const struct status_line *line, char text[STATUS_LINE_BYTES])
{
        (void)snprintf(text, STATUS_LINE_BYTES, "%s", roles[line->role]);
        if (line->role == STATUS_OTHER || line->role == STATUS_JOINING)
                return text_add(text, STATUS_LINE_BYTES, "%s%s", *text && *line->remark ? ": " : "", line->remark);
        text_add(text, STATUS_LINE_BYTES, ", term %" PRIu64 ", commit %" PRIu64, line->term, line->commit);
        if (!line->has_majority)
                text_add(text, STATUS_LINE_BYTES, NO_MAJORITY);
        else if (line->role != STATUS_LEADER)
                text_add(text, STATUS_LINE_BYTES, ", leader %s%s%s", line->leader, *line->remark ? "; " : "",
                         line->remark);
        return text;
}

struct status_line status_line_parse(const char *text)
{
        struct status_line line = { .role = STATUS_LEARNER };
        char term[21] = "", commit[21] = "";
        const char *rest, *separator;

        /* Try the roles from the last to the first. That is STATUS_OTHER, whose empty name always matches. */
        while (!(rest = text_after(text, roles[line.role])))
                line.role--;
        separator = strstr(rest, line.role == STATUS_JOINING ? ": " : "; ");
        line.remark = separator ? separator + 2 : "";
        if (line.role == STATUS_JOINING)
                return line;
        (void)sscanf(rest, ", term %20[0-9], commit %20[0-9], leader %64[^;]", term, commit, line.leader);
        if (line.role == STATUS_OTHER || !parse_u64(term, &line.term) || !parse_u64(commit, &line.commit))
                return (struct status_line){ .remark = text };
        line.has_majority = !strstr(rest, NO_MAJORITY);
        return line;
}
