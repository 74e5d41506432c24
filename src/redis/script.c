/* script.c - a cache of scripts for EVALSHA. When it is full, the least recently used script is dropped. */
#include "redis/script.h"

#include <sha1.h>
#include <string.h>

#include "base/alloc.h"
#include "redis/sandbox.h"

/* The one that was used last comes first. */
static struct script *scripts[REDIS_SCRIPTS_MAX];
static size_t count;

/* Moves the script from this place to the front, and returns a new reference to it. */
static struct script *put_first(struct script *script, size_t place)
{
        for (; place > 0; place--)
                scripts[place] = scripts[place - 1];
        scripts[0] = script;
        script->references++;
        return script;
}

struct script *script_find(struct word digest)
{
        for (size_t i = 0; i < count; i++)
                if (word_is(digest, scripts[i]->digest))
                        return put_first(scripts[i], i);
        return NULL;
}

struct script *script_load(struct word text, struct reply *reply)
{
        char digest[SHA1_DIGEST_STRING_LENGTH];

        if (text.size > REDIS_SCRIPT_BYTES_MAX) {
                reply_fail(reply, "ERR a script has at most %d bytes", REDIS_SCRIPT_BYTES_MAX);
                return NULL;
        }
        (void)SHA1Data((const uint8_t *)text.data, text.size, digest);
        struct script *script = script_find((struct word){ digest, strlen(digest) });
        if (script || !sandbox_compile(text, reply))
                return script;
        script = alloc_zeroed(1, sizeof(*script) + text.size);
        script->references = 1;
        script->size = text.size;
        memcpy(script->digest, digest, sizeof(script->digest));
        memcpy(script->text, text.data, text.size);
        if (count == REDIS_SCRIPTS_MAX)
                (void)script_unref(scripts[--count]);
        return put_first(script, count++);
}

struct script *script_unref(struct script *script)
{
        if (script && --script->references == 0) {
                free(script->image);
                free(script);
        }
        return NULL;
}

void scripts_forget(void)
{
        while (count > 0)
                (void)script_unref(scripts[--count]);
}
