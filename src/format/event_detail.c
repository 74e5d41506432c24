#include "format/event_detail.h"

#include <stdio.h>
#include <string.h>

#include "base/text.h"

#define LIST_START "with "
#define SEPARATOR ", "

void event_detail_add_lock(char detail[EVENT_DETAIL_BYTES], const char *lock)
{
        text_add(detail, EVENT_DETAIL_BYTES, "%s%s", *detail ? SEPARATOR : LIST_START, lock);
}

bool event_detail_next_lock(const char **rest, char ret_lock[LIMIT_LOCK_NAME_BYTES + 1])
{
        const char *name = text_after(*rest, **rest == *SEPARATOR ? SEPARATOR : LIST_START);

        if (!name)
                return false;
        *rest = strstr(name, SEPARATOR) ?: name + strlen(name);
        (void)snprintf(ret_lock, LIMIT_LOCK_NAME_BYTES + 1, "%.*s", (int)(*rest - name), name);
        return true;
}

void event_detail_format_address(const char *node, const char *address, bool has_stopped,
                                 char detail[EVENT_DETAIL_BYTES])
{
        const char *end = has_stopped ? ", stopped" : "";

        if (snprintf(detail, EVENT_DETAIL_BYTES, "%s at %s%s", node, address, end) >= EVENT_DETAIL_BYTES)
                (void)snprintf(detail, EVENT_DETAIL_BYTES, "%s%s", node, end);
}

const char *event_detail_parse_node(const char *detail, char ret_node[LIMIT_NODE_NAME_BYTES + 1])
{
        (void)snprintf(ret_node, LIMIT_NODE_NAME_BYTES + 1, "%.*s", (int)strcspn(detail, " ,"), detail);
        return detail + strlen(ret_node);
}
