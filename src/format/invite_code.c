#include "format/invite_code.h"

#include <ctype.h>
#include <stddef.h>

/* Crockford's base32 (crockford.com/base32.html): no letter looks like a digit, and none makes a word. */
static const char alphabet[] = "0123456789ABCDEFGHJKMNPQRSTVWXYZ";
#define DIGITS (8 * sizeof(struct invite_code) / 5)
#define GROUP 5

/* Times x, in the field of 32 elements with x^5 = x^2 + 1. */
static unsigned times_x(unsigned value)
{
        return value & 16 ? ((value << 1) ^ 0x25) : value << 1;
}

/* Each digit counts with another power of x. So one wrong digit, or two neighbours that changed places, always change
 * the sum. */
static unsigned check_digit(const uint8_t digits[DIGITS])
{
        unsigned sum = 0;

        for (size_t i = 0; i < DIGITS; i++)
                sum = times_x(sum) ^ digits[i];
        return times_x(sum);
}

static void to_digits(const struct invite_code *code, uint8_t digits[DIGITS])
{
        const uint8_t *bytes = (const uint8_t *)code;
        unsigned bits = 0, held = 0;
        size_t count = 0;

        for (size_t i = 0; i < sizeof(*code); i++) {
                held = (held << 8 | bytes[i]) & 0xfff;
                for (bits += 8; bits >= 5; bits -= 5)
                        digits[count++] = (uint8_t)(held >> (bits - 5) & 31);
        }
}

char *invite_code_format(const struct invite_code *code, char buffer[INVITE_CODE_TEXT_BYTES])
{
        uint8_t digits[DIGITS + 1];
        char *out = buffer;

        to_digits(code, digits);
        digits[DIGITS] = (uint8_t)check_digit(digits);
        for (size_t i = 0; i <= DIGITS; i++) {
                if (i > 0 && i % GROUP == 0)
                        *out++ = '-';
                *out++ = alphabet[digits[i]];
        }
        *out = 0;
        return buffer;
}

/* -1: no digit. */
static int value_of(char c)
{
        const char *place;

        c = (char)toupper((unsigned char)c);
        if (c == 'O')
                return 0;
        if (c == 'I' || c == 'L')
                return 1;
        place = c ? strchr(alphabet, c) : NULL;
        return place ? (int)(place - alphabet) : -1;
}

bool invite_code_parse(const char *text, struct invite_code *ret_code)
{
        uint8_t digits[DIGITS + 1], *out = (uint8_t *)ret_code;
        unsigned bits = 0, held = 0;
        size_t count = 0;

        for (; *text; text++) {
                int value = value_of(*text);

                if (*text == '-' || isspace((unsigned char)*text))
                        continue;
                if (value < 0 || count > DIGITS)
                        return false;
                digits[count++] = (uint8_t)value;
        }
        if (count != DIGITS + 1 || digits[DIGITS] != check_digit(digits))
                return false;
        for (size_t i = 0; i < DIGITS; i++) {
                held = (held << 5 | digits[i]) & 0xfff;
                bits += 5;
                if (bits >= 8) {
                        bits -= 8;
                        *out++ = (uint8_t)(held >> bits);
                }
        }
        return true;
}
