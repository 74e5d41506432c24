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
        const int64_t value = strtoll(text, NULL, 10);
        (void)snprintf(shortest, sizeof(shortest), "%" PRId64, value);
        if (!word_is(word, shortest))
                return false;
        *ret_value = value;
        return true;
}

/* --- commands --- */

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

/* Reads a line such as "$12", and returns its number. */
static int read_header(struct bytes_reader *reader, uint8_t kind, int most)
{
        int r = read_byte(reader, kind), number = 0, digits = 0;

        if (r < 0)
                return r;
        for (; reader->left > 0 && *reader->data >= '0' && *reader->data <= '9'; digits++) {
                if (digits > 0 && number == 0)
                        return -EBADMSG;
                number = 10 * number + bytes_get_u8(reader) - '0';
                if (number > most)
                        return -E2BIG;
        }
        if (digits == 0 && reader->left > 0)
                return -EBADMSG;
        r = read_line_end(reader);
        return r < 0 ? r : number;
}

static int read_words(struct bytes_reader *reader, struct words *words)
{
        int count = read_header(reader, '*', REDIS_WORDS_MAX), r = 0;

        if (count <= 0)
                return count < 0 ? count : -EBADMSG;
        for (words->count = 0; r == 0 && words->count < (size_t)count; words->count++) {
                int size = read_header(reader, '$', REDIS_COMMAND_BYTES_MAX);

                if (size < 0)
                        return size;
                words->at[words->count] = (struct word){ (const char *)bytes_get(reader, (size_t)size), (size_t)size };
                r = read_line_end(reader);
        }
        return r;
}

int resp_parse(const void *data, size_t size, struct words *words)
{
        const size_t looked_at = MIN(size, (size_t)REDIS_COMMAND_BYTES_MAX);
        struct bytes_reader reader = bytes_reader_of(data, looked_at);
        int r = read_words(&reader, words);

        if (r == -EAGAIN)
                return looked_at == REDIS_COMMAND_BYTES_MAX ? -E2BIG : 0;
        return r < 0 ? r : (int)(looked_at - reader.left);
}

/* --- replies --- */

static void put_number(struct reply *reply, char kind, int64_t value)
{
        char text[32];

        bytes_put(&reply->bytes, text, (size_t)snprintf(text, sizeof(text), "%c%" PRId64 "\r\n", kind, value));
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

void reply_line(struct reply *reply, char kind, const char *text)
{
        bytes_put_u8(&reply->bytes, (uint8_t)kind);
        for (; *text; text++)
                bytes_put_u8(&reply->bytes, (uint8_t)*text < ' ' ? ' ' : (uint8_t)*text);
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
