#include "report/rules.h"

#include <string.h>

#include "format/line.h"

/* These texts go to terminals and into JSON. */
static void read_clean_text(struct line *line, char *field, size_t size)
{
        line_read_text(line, field, size);
        if (!*field || !name_is_clean_utf8(field, strlen(field)))
                line->bad = true;
}

bool rules_next(const char **text, struct reported_rule *ret_rule)
{
        struct line line;

        if (!line_next(text, '\t', &line))
                return false;
        ret_rule->wall_ms = line_read_number(&line);
        read_clean_text(&line, ret_rule->by, sizeof(ret_rule->by));
        read_clean_text(&line, ret_rule->who, sizeof(ret_rule->who));
        read_clean_text(&line, ret_rule->name, sizeof(ret_rule->name));
        if (line.bad || line_has_field(&line))
                return false;
        if (strcmp(ret_rule->by, "-") == 0)
                ret_rule->by[0] = 0;
        return true;
}
