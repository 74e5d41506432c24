/* The code that people type to let a host join. */
#include <ctype.h>
#include <string.h>

#include "format/invite_code.h"
#include "unit/suite.h"

static struct invite_code some_code(unsigned seed)
{
        struct invite_code code;

        for (size_t i = 0; i < sizeof(code); i++) {
                seed = seed * 1103515245 + 12345;
                ((uint8_t *)&code)[i] = (uint8_t)(seed >> 16);
        }
        return code;
}

TEST(a_code_is_read_as_it_was_written)
{
        char text[INVITE_CODE_TEXT_BYTES];

        for (unsigned seed = 0; seed < 1000; seed++) {
                struct invite_code code = some_code(seed), read;

                invite_code_format(&code, text);
                ck_assert_uint_eq(strlen(text), INVITE_CODE_TEXT_BYTES - 1);
                ck_assert(invite_code_parse(text, &read));
                ck_assert_mem_eq(&read, &code, sizeof(code));
        }
}

TEST(people_type_it_in_their_own_way)
{
        struct invite_code code = { .key = { 0 }, .secret = { 0 } }, read;
        char text[INVITE_CODE_TEXT_BYTES], typed[2 * INVITE_CODE_TEXT_BYTES + 1] = " ", *out = typed + 1;

        invite_code_format(&code, text);
        ck_assert_str_eq(text, "00000-00000-00000-00000-00000-00000-000");
        ck_assert(invite_code_parse("OOOOO ooooo 0000000000 00000-00000 000\n", &read));
        code = some_code(7);
        invite_code_format(&code, text);
        for (const char *c = text; *c; c++) {
                *out++ = (char)(*c == '-' ? ' ' : tolower((unsigned char)*c));
                *out++ = ' ';
        }
        ck_assert(invite_code_parse(typed, &read));
        ck_assert_mem_eq(&read, &code, sizeof(code));
}

TEST(a_mistyped_code_is_refused)
{
        struct invite_code code = some_code(3), read;
        char text[INVITE_CODE_TEXT_BYTES], wrong[INVITE_CODE_TEXT_BYTES + 2];

        invite_code_format(&code, text);
        for (size_t i = 0; i < strlen(text); i++) {
                memcpy(wrong, text, sizeof(text));
                for (const char *other = "0123456789ABCDEFGHJKMNPQRSTVWXYZ"; *other && text[i] != '-'; other++) {
                        wrong[i] = *other;
                        ck_assert(invite_code_parse(wrong, &read) == (*other == text[i]));
                }
                memcpy(wrong, text, sizeof(text));
                if (text[i + 1] && text[i] != text[i + 1] && text[i] != '-' && text[i + 1] != '-') {
                        wrong[i] = text[i + 1];
                        wrong[i + 1] = text[i];
                        ck_assert(!invite_code_parse(wrong, &read));
                }
        }
        memcpy(wrong, text, sizeof(text));
        (void)strcat(wrong, "0");
        ck_assert(!invite_code_parse(wrong, &read));
        wrong[INVITE_CODE_TEXT_BYTES - 2] = 0;
        ck_assert(!invite_code_parse(wrong, &read));
        ck_assert(!invite_code_parse("", &read));
        ck_assert(!invite_code_parse("K7Q4M-2XPRD-9TFHB-W3NCE-5JVA8-6HZ1T-XU0", &read));
}
