/* resp.h - the Redis protocol: commands come in, and replies go out. No I/O. */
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

/* phpredis turns the code ERR into false, which Laravel takes for a held lock. It throws for these two. */
#define CODE_UNAVAILABLE "UNAVAILABLE "
#define CODE_FORBIDDEN "NOPERM "

struct reply {
        struct bytes bytes;
        bool is_resp3;
        const char *kind; /* of a refusal, for the journal: the address of its format, or of another constant */
};

void reply_integer(struct reply *reply, int64_t value);
void reply_string(struct reply *reply, const char *data, size_t size);
void reply_nil(struct reply *reply);
/* The items follow. A map has two for each pair. */
void reply_array(struct reply *reply, size_t count);
void reply_map(struct reply *reply, size_t pairs);
/* kind: '+' for a status, '-' for an error. Control characters become spaces. */
void reply_line(struct reply *reply, char kind, const char *text);
void reply_ok(struct reply *reply);
/* Replaces the whole reply. The text begins with a code such as "ERR". Returns false. */
bool reply_fail(struct reply *reply, const char *format, ...) _printf_(2, 3);
bool reply_has_failed(const struct reply *reply);
