/* resp.h - RESP, the Redis protocol: commands come in, and replies go out. No I/O.
 *
 * The first byte of a value is its type, and each line ends with "\r\n". A command is an array ('*') of strings ('$'),
 * which are called "words" here. Each begins with its length:
 *
 *     *2\r\n $3\r\nGET\r\n $1\r\na\r\n      the command "GET a", without the spaces
 *
 * A reply may also be a status ('+'), an error ('-') or an integer (':'). Version 3 of the protocol, which a client can
 * ask for, has types of their own for nil ('_') and for maps ('%'). */
#pragma once

#include "base/bytes.h"
#include "base/cleanup.h"
#include "redis/limits.h"

/* Any bytes, which belong to somebody else. No zero follows them. */
struct word {
        const char *data;
        size_t size;
};

struct words {
        size_t count;
        struct word at[REDIS_WORDS_MAX];
};

/* Ignores case. */
bool word_is(struct word word, const char *text);
/* Accepts only the shortest decimal form, as Redis does. False: *ret_value is untouched. */
bool word_to_integer(struct word word, int64_t *ret_value);

/* Reads the command at the start of data, and returns its size. The words point into data. 0: more bytes are needed;
 * -EBADMSG: it is no array of bulk strings; -E2BIG: it exceeds a limit. */
int resp_parse(const void *data, size_t size, struct words *words);

/* The codes for errors that no client may overlook. The PHP client throws an exception for these. For the usual code
 * ERR it returns false, which Laravel takes for a held lock. */
#define CODE_UNAVAILABLE "UNAVAILABLE "
#define CODE_FORBIDDEN "NOPERM "

struct reply {
        struct bytes bytes;
        bool is_resp3;
        /* The log shows each kind of error only once a minute, and tells the kinds apart by this address. reply_fail()
         * sets it to its format. */
        const char *kind;
};

void reply_integer(struct reply *reply, int64_t value);
void reply_string(struct reply *reply, const char *data, size_t size);
void reply_nil(struct reply *reply);
/* The items follow. A map has two for each pair. */
void reply_array(struct reply *reply, size_t count);
void reply_map(struct reply *reply, size_t pairs);
/* The type is '+' for a status, '-' for an error. Control characters become spaces. */
void reply_line(struct reply *reply, char type, const char *text);
void reply_ok(struct reply *reply);
/* Replaces the whole reply. The text begins with a code such as "ERR". Returns false. */
bool reply_fail(struct reply *reply, const char *format, ...) _printf_(2, 3);
bool reply_has_failed(const struct reply *reply);
