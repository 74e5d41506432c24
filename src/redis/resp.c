#include "redis/resp.h"

#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <string.h>
#include <strings.h>

bool word_is(struct word word, const char *text)
{
        return word.size == strlen(text) && strncasecmp(word.data, text, word.size) == 0;
}

bool word_to_integer(struct word word, int64_t *ret_value)
{
        char text[24], shortest[24];

        if (word.size >= sizeof(text))
                return false;
        memcpy(text, word.data, word.size);
        text[word.size] = '\0';

        /* Printing the number again refuses "+1", "01", "1x" and an overflow alike. */
        const int64_t value = strtoll(text, NULL, 10);
        (void)snprintf(shortest, sizeof(shortest), "%" PRId64, value);
        if (!word_is(word, shortest))
                return false;
        *ret_value = value;
        return true;
}

/* --- commands ---
 *
 * Each read_ function returns 0, -EAGAIN if the input ends too early, -EBADMSG, or -E2BIG. A reader that was asked for
 * more bytes than it has is "bad" from then on. */

static int read_byte(struct bytes_reader *reader, uint8_t expected)
{
        uint8_t byte = bytes_get_u8(reader);

        if (reader->bad)
                return -EAGAIN;
        return byte == expected ? 0 : -EBADMSG;
}

static int read_line_end(struct bytes_reader *reader)
{
        int r = read_byte(reader, '\r');

        return r < 0 ? r : read_byte(reader, '\n');
}

static bool is_at_digit(const struct bytes_reader *reader)
{
        return reader->left > 0 && reader->data[0] >= '0' && reader->data[0] <= '9';
}

static int read_number(struct bytes_reader *reader, size_t max, size_t *ret_number)
{
        size_t number = 0;

        if (reader->left == 0)
                return -EAGAIN;
        if (!is_at_digit(reader))
                return -EBADMSG;

        for (size_t digits = 0; is_at_digit(reader); digits++) {
                const bool has_leading_zero = digits > 0 && number == 0;
                if (has_leading_zero)
                        return -EBADMSG;

                number = 10 * number + (size_t)(bytes_get_u8(reader) - '0');
                if (number > max)
                        return -E2BIG;
        }

        *ret_number = number;
        return 0;
}

/* Reads a line such as "$12". */
static int read_length(struct bytes_reader *reader, uint8_t type, size_t max, size_t *length)
{
        int r = read_byte(reader, type);
        if (r < 0)
                return r;

        r = read_number(reader, max, length);
        if (r < 0)
                return r;

        return read_line_end(reader);
}

static int read_word(struct bytes_reader *reader, struct word *word)
{
        const int r = read_length(reader, '$', REDIS_COMMAND_BYTES_MAX, &word->size);
        if (r < 0)
                return r;

        word->data = (const char *)bytes_get(reader, word->size);
        return read_line_end(reader); /* also notices it if the word was cut off */
}

static int read_words(struct bytes_reader *reader, struct words *words)
{
        int r = read_length(reader, '*', REDIS_WORDS_MAX, &words->count);
        if (r < 0)
                return r;
        if (words->count == 0)
                return -EBADMSG;

        for (size_t i = 0; i < words->count; i++) {
                r = read_word(reader, &words->at[i]);
                if (r < 0)
                        return r;
        }
        return 0;
}

int resp_parse(const void *data, size_t size, struct words *words)
{
        const size_t looked_at = MIN(size, (size_t)REDIS_COMMAND_BYTES_MAX);
        struct bytes_reader reader = bytes_reader_of(data, looked_at);
        int r = read_words(&reader, words);

        /* A command that is still incomplete at the limit can never become valid. */
        if (r == -EAGAIN)
                return looked_at == REDIS_COMMAND_BYTES_MAX ? -E2BIG : 0;
        return r < 0 ? r : (int)(looked_at - reader.left);
}

/* --- replies --- */

static void put_number(struct reply *reply, char type, int64_t value)
{
        char text[32];
        const int length = snprintf(text, sizeof(text), "%c%" PRId64 "\r\n", type, value);

        bytes_put(&reply->bytes, text, (size_t)length);
}

void reply_integer(struct reply *reply, int64_t value)
{
        put_number(reply, ':', value);
}

void reply_string(struct reply *reply, const char *data, size_t size)
{
        put_number(reply, '$', (int64_t)size);
        bytes_put(&reply->bytes, data, size);
        bytes_put(&reply->bytes, "\r\n", 2);
}

void reply_nil(struct reply *reply)
{
        if (reply->is_resp3)
                reply_line(reply, '_', "");
        else
                put_number(reply, '$', -1);
}

void reply_array(struct reply *reply, size_t count)
{
        put_number(reply, '*', (int64_t)count);
}

void reply_map(struct reply *reply, size_t pairs)
{
        if (reply->is_resp3)
                put_number(reply, '%', (int64_t)pairs);
        else
                reply_array(reply, 2 * pairs);
}

void reply_line(struct reply *reply, char type, const char *text)
{
        bytes_put_u8(&reply->bytes, (uint8_t)type);
        for (size_t i = 0; text[i] != '\0'; i++) {
                const uint8_t byte = (uint8_t)text[i];

                bytes_put_u8(&reply->bytes, byte < ' ' ? ' ' : byte);
        }
        bytes_put(&reply->bytes, "\r\n", 2);
}

void reply_ok(struct reply *reply)
{
        reply_line(reply, '+', "OK");
}

bool reply_fail(struct reply *reply, const char *format, ...)
{
        char text[1024];
        va_list values;

        va_start(values, format);
        (void)vsnprintf(text, sizeof(text), format, values);
        va_end(values);
        reply->kind = format;
        bytes_clear(&reply->bytes);
        reply_line(reply, '-', text);
        return false;
}

bool reply_has_failed(const struct reply *reply)
{
        return reply->bytes.size > 0 && reply->bytes.data[0] == '-';
}
