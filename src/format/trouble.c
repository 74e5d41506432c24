/* trouble.c - writes and reads a list of troubles. Each is "KIND,KEY,SINCE,COMMAND,TEXT;", with %XX escapes. */
#include "format/trouble.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/parse.h"
#include "base/sanitize.h"
#include "format/line.h"

static void put_value(struct bytes *list, const char *value, char end)
{
        for (const uint8_t *letter = (const uint8_t *)value; *letter; letter++)
                if (*letter <= ' ' || strchr("%,;", *letter))
                        line_printf(list, "%%%02X", *letter);
                else
                        bytes_put_u8(list, *letter);
        bytes_put_u8(list, (uint8_t)end);
}

void trouble_put(struct bytes *list, const struct trouble *trouble)
{
        put_value(list, trouble->kind, ',');
        put_value(list, trouble->key, ',');
        line_printf(list, "%" PRIu64 ",", trouble->since_wall_ms);
        put_value(list, trouble->command, ',');
        put_value(list, trouble->text, ';');
}

/* Cuts a value that is too long. Returns the next value, or the semicolon at end. */
static const char *read_value(const char *next, const char *end, char *value, size_t size)
{
        size_t used = 0;

        for (; next < end && *next != ','; next++) {
                char letter = *next;

                if (letter == '%' && isxdigit((uint8_t)next[1]) && isxdigit((uint8_t)next[2])) {
                        letter = (char)strtoul((const char[]){ next[1], next[2], 0 }, NULL, 16);
                        next += 2;
                }
                if (used < size - 1)
                        value[used++] = letter;
        }
        value[used] = 0;
        sanitize_text(value);
        return next < end ? next + 1 : next;
}

bool trouble_next(const char **list, struct trouble *ret_trouble)
{
        const char *next = *list, *end = strchr(next, ';');
        char since[24];

        if (!end)
                return false;
        next = read_value(next, end, ret_trouble->kind, sizeof(ret_trouble->kind));
        next = read_value(next, end, ret_trouble->key, sizeof(ret_trouble->key));
        next = read_value(next, end, since, sizeof(since));
        next = read_value(next, end, ret_trouble->command, sizeof(ret_trouble->command));
        (void)read_value(next, end, ret_trouble->text, sizeof(ret_trouble->text));
        *list = end + 1;
        return *ret_trouble->key && *ret_trouble->text && parse_u64(since, &ret_trouble->since_wall_ms);
}

void trouble_cut(struct bytes *list, size_t size)
{
        static const struct trouble more = { .key = TROUBLE_KEY_MORE,
                                             .command = "dlockctl status --problems",
                                             .text = "there are more troubles, which only that host lists" };
        const size_t room_for_more = 160;

        if (list->size <= size)
                return;
        list->size = size - room_for_more;
        while (list->size > 0 && list->data[list->size - 1] != ';')
                list->size--;
        trouble_put(list, &more);
}
