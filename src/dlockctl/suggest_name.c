/* suggest_name.c - finds the plainest spelling of a name with libunistring, and compares the name with it. */
#include "suggest_name.h"

#include <errno.h>
#include <string.h>
#include <unictype.h>
#include <uninorm.h>
#include <unistr.h>

#include "tool.h"

/* In NFC a character may take three times the bytes. */
#define NORMAL_MAX (3 * DLOCK_NAME_MAX)

/* A name as it looks: without invisible characters, and with plain spaces between words only. */
struct visible_name {
        uint8_t bytes[DLOCK_NAME_MAX]; /* never more than those of the name; they end with no zero */
        size_t size;
        ucs4_t last_special; /* the last invisible character or special space of the name, or 0 */
};

static bool is_invisible(ucs4_t letter)
{
        return uc_is_property_default_ignorable_code_point(letter);
}

static void add_letter(struct visible_name *visible, ucs4_t letter)
{
        if (is_invisible(letter)) {
                visible->last_special = letter;
                return;
        }
        if (letter != ' ' && uc_is_general_category(letter, UC_SEPARATOR)) {
                visible->last_special = letter;
                letter = ' ';
        }
        if (letter == ' ' && visible->size == 0)
                return;

        const ptrdiff_t room = (ptrdiff_t)(sizeof(visible->bytes) - visible->size);
        visible->size += (size_t)u8_uctomb(&visible->bytes[visible->size], letter, room);
}

static struct visible_name make_visible(const char *name)
{
        struct visible_name visible = { .size = 0 };
        ucs4_t letter;

        for (const uint8_t *rest = u8_next(&letter, (const uint8_t *)name); rest; rest = u8_next(&letter, rest))
                add_letter(&visible, letter);
        while (visible.size > 0 && visible.bytes[visible.size - 1] == ' ')
                visible.size--;

        return visible;
}

static const char *explain_difference(const char *name, ucs4_t special)
{
        if (special != 0 && is_invisible(special))
                return phrase("it has an invisible character, U+%04X", (unsigned)special);
        if (special != 0)
                return phrase("it has U+%04X, which looks like a space", (unsigned)special);
        if (name[0] == ' ' || name[strlen(name) - 1] == ' ')
                return "it begins or ends with a space";
        return "it is not in Unicode's usual form, NFC";
}

int suggest_check_name(const char *name)
{
        const size_t length = strlen(name);
        const bool is_utf8 = u8_check((const uint8_t *)name, length) == NULL;
        uint8_t plain[NORMAL_MAX];
        size_t plain_size = sizeof(plain);

        /* The library refuses these names with its own message. */
        if (length == 0 || length > DLOCK_NAME_MAX || !is_utf8)
                return EXIT_YES;

        const struct visible_name visible = make_visible(name);
        if (!u8_normalize(UNINORM_NFC, visible.bytes, visible.size, plain, &plain_size))
                return tool_fail(EXIT_USAGE, "%s: %s", name, strerror(errno));
        if (plain_size == length && memcmp(plain, name, length) == 0)
                return EXIT_YES;

        const char *expected = "visible characters";
        if (plain_size > 0)
                expected = phrase("'%.*s'", (int)plain_size, (const char *)plain);
        if (memchr(plain, '\'', plain_size))
                expected = words_quote(phrase("%.*s", (int)plain_size, (const char *)plain));

        return tool_fail(EXIT_USAGE, "invalid name '%s': %s; expected %s, or --exact-name for this name", name,
                         explain_difference(name, visible.last_special), expected);
}
