/* invite_code.c - converts the code of an invite to the text that people type, with a check digit, and back. */
#include "format/invite_code.h"

#include <ctype.h>
#include <stddef.h>

/* Crockford's base32 (crockford.com/base32.html): no letter looks like a digit, and none makes a word. */
static const char alphabet[] = "0123456789ABCDEFGHJKMNPQRSTVWXYZ";
#define CODE_BITS (8 * sizeof(struct invite_code))
#define DIGIT_BITS 5
#define DIGITS (CODE_BITS / DIGIT_BITS) /* without the check digit, which follows them */
#define DIGITS_PER_GROUP 5

/* Multiplies by x in the finite field GF(32). The bits of 0x25 are its polynomial, x^5 + x^2 + 1. */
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

/* Copies the bits of a code between bytes and digits, the highest bit first. The target must be all zeros. */
static void regroup_bits(const uint8_t *from, unsigned from_bits, uint8_t *to, unsigned to_bits)
{
        for (size_t i = 0; i < CODE_BITS; i++) {
                int bit = (from[i / from_bits] >> (from_bits - 1 - i % from_bits)) & 1;

                to[i / to_bits] = (uint8_t)(to[i / to_bits] << 1 | bit);
        }
}

char *invite_code_format(const struct invite_code *code, char buffer[INVITE_CODE_TEXT_BYTES])
{
        uint8_t digits[DIGITS + 1] = { 0 };
        char *out = buffer;

        regroup_bits((const uint8_t *)code, 8, digits, DIGIT_BITS);
        digits[DIGITS] = (uint8_t)check_digit(digits);
        for (size_t i = 0; i <= DIGITS; i++) {
                if (i > 0 && i % DIGITS_PER_GROUP == 0)
                        *out++ = '-';
                *out++ = alphabet[digits[i]];
        }
        *out = 0;
        return buffer;
}

/* Returns -1 if the character is not a digit. The letters O, I and L are read as the digits that they look like. */
static int value_of(char c)
{
        c = (char)toupper((unsigned char)c);
        if (c == 'O')
                return 0;
        if (c == 'I' || c == 'L')
                return 1;
        const char *place = c ? strchr(alphabet, c) : NULL;
        return place ? (int)(place - alphabet) : -1;
}

bool invite_code_parse(const char *text, struct invite_code *ret_code)
{
        uint8_t digits[DIGITS + 1];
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
        *ret_code = (struct invite_code){ 0 };
        regroup_bits(digits, DIGIT_BITS, (uint8_t *)ret_code, 8);
        return true;
}
