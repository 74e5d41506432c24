/* sanitize.c - decodes UTF-8, and replaces invalid bytes and invisible characters, so that a text is safe to show. */
#include "base/sanitize.h"

#include <string.h>

#include "base/cleanup.h"

static size_t utf8_length(uint8_t first)
{
        if (first < 0x80)
                return 1;
        if (first < 0xc2 || first > 0xf7)
                return 0;
        if (first < 0xe0)
                return 2;
        return first < 0xf0 ? 3 : 4;
}

/* Accepts the well-formed sequences of RFC 3629, section 4. libc's decoder is not used, as it depends on the locale. */
size_t sanitize_decode(const char *text, size_t size, uint32_t *ret_code)
{
        static const uint32_t smallest_of_length[] = { 0, 0, 0x80, 0x800, 0x10000 };
        const uint8_t *s = (const uint8_t *)text;
        size_t length = utf8_length(s[0]);

        if (length == 0 || length > size)
                return 0;
        uint32_t code = length == 1 ? s[0] : s[0] & (0x7fu >> length);
        for (size_t i = 1; i < length; i++) {
                if ((s[i] & 0xc0) != 0x80)
                        return 0;
                code = code << 6 | (s[i] & 0x3f);
        }
        if (code < smallest_of_length[length] || code > 0x10ffff || (code >= 0xd800 && code <= 0xdfff))
                return 0;
        *ret_code = code;
        return length;
}

/* Control characters, the ends of lines and paragraphs, and what Unicode calls Default_Ignorable_Code_Point. The
 * dashboard has the same rule (web/page/text.js). */
static bool is_hidden(uint32_t code)
{
        static const uint32_t hidden[][2] = {
                { 0, 0x1f },          { 0x7f, 0x9f },       { 0xad, 0xad },       { 0x34f, 0x34f },
                { 0x61c, 0x61c },     { 0x115f, 0x1160 },   { 0x17b4, 0x17b5 },   { 0x180b, 0x180f },
                { 0x200b, 0x200f },   { 0x2028, 0x202e },   { 0x2060, 0x206f },   { 0x3164, 0x3164 },
                { 0xfe00, 0xfe0f },   { 0xfeff, 0xfeff },   { 0xffa0, 0xffa0 },   { 0xfff0, 0xfff8 },
                { 0x1bca0, 0x1bca3 }, { 0x1d173, 0x1d17a }, { 0xe0000, 0xe0fff },
        };

        for (size_t i = 0; i < ARRAY_SIZE(hidden) && code >= hidden[i][0]; i++)
                if (code <= hidden[i][1])
                        return true;
        return false;
}

/* Joins or varies the character before it. Emoji and some scripts need these, but ASCII has no use for them. */
static bool modifies_previous(uint32_t code, char before)
{
        return ((unsigned char)before & 0x80) &&
               (code == 0x200c || code == 0x200d || (code >= 0xfe00 && code <= 0xfe0f));
}

size_t sanitize_letter(const char *text, char before, bool *ret_is_plain)
{
        uint32_t code = 0;
        size_t size = sanitize_decode(text, strnlen(text, 4), &code);

        *ret_is_plain = size > 0 && (!is_hidden(code) || modifies_previous(code, before));
        return size > 0 ? size : 1;
}

void sanitize_text(char *text)
{
        char *to = text, before = 0;

        while (*text) {
                bool is_plain;
                size_t size = sanitize_letter(text, before, &is_plain);

                before = text[size - 1];
                if (is_plain)
                        memmove(to, text, size);
                else
                        *to = '?';
                to += is_plain ? size : 1;
                text += size;
        }
        *to = 0;
}
