/* command_session.c - the commands without keys. Clients send most of them when they connect. */
#include <string.h>

#include "redis/command.h"
#include "redis/script.h"

/* Clients choose their commands by this version. */
#define REDIS_VERSION "7.0.0"

static void reply_text(struct reply *reply, const char *text)
{
        reply_string(reply, text, strlen(text));
}

static void fail_subcommand(struct call *call)
{
        const struct word name = call->words->at[1];

        reply_fail(call->reply,
                   "ERR unknown subcommand '%.*s', or wrong number of arguments: dlock-redis serves only locks",
                   (int)MIN(name.size, (size_t)64), name.data);
}

/* Parses HELLO VERSION [AUTH USER PASSWORD] [SETNAME NAME]. Both options are ignored. */
static bool read_hello(struct call *call)
{
        const struct words *words = call->words;
        int64_t version;
        size_t i = 2;

        if (!word_to_integer(words->at[1], &version))
                return reply_fail(call->reply, "ERR Protocol version is not an integer or out of range");
        if (version != 2 && version != 3)
                return reply_fail(call->reply, "NOPROTO unsupported protocol version");
        while (i < words->count && (word_is(words->at[i], "auth") || word_is(words->at[i], "setname")))
                i += word_is(words->at[i], "auth") ? 3 : 2;
        if (i != words->count)
                return reply_fail(call->reply, ERROR_SYNTAX);
        call->session->is_resp3 = call->reply->is_resp3 = version == 3;
        return true;
}

void command_hello(struct call *call)
{
        struct reply *reply = call->reply;

        if (call->words->count > 1 && !read_hello(call))
                return;
        reply_map(reply, 7);
        reply_text(reply, "server");
        reply_text(reply, "redis");
        reply_text(reply, "version");
        reply_text(reply, REDIS_VERSION);
        reply_text(reply, "proto");
        reply_integer(reply, reply->is_resp3 ? 3 : 2);
        reply_text(reply, "id");
        reply_integer(reply, (int64_t)call->session->id);
        reply_text(reply, "mode");
        reply_text(reply, "standalone");
        reply_text(reply, "role");
        reply_text(reply, "master");
        reply_text(reply, "modules");
        reply_array(reply, 0);
}

void command_ping(struct call *call)
{
        if (call->words->count == 1)
                reply_line(call->reply, '+', "PONG");
        else
                reply_string(call->reply, call->words->at[1].data, call->words->at[1].size);
}

void command_select(struct call *call)
{
        int64_t database;

        if (!word_to_integer(call->words->at[1], &database)) {
                reply_fail(call->reply, ERROR_INTEGER);
        } else if (database < 0 || database >= REDIS_DATABASES) {
                reply_fail(call->reply, "ERR DB index is out of range");
        } else if (call->is_in_script && database != call->session->database) {
                reply_fail(call->reply, "ERR a script may select only the database of its connection");
        } else {
                call->session->database = (unsigned)database;
                reply_ok(call->reply);
        }
}

void command_quit(struct call *call)
{
        call->session->has_quit = true;
        reply_ok(call->reply);
}

void command_info(struct call *call)
{
        reply_text(call->reply, "# Server\r\nredis_version:" REDIS_VERSION
                                "\r\nredis_mode:standalone\r\n"
                                "dlock_version:" DLOCK_VERSION
                                "\r\n\r\n"
                                "# Persistence\r\nloading:0\r\n\r\n"
                                "# Replication\r\nrole:master\r\n\r\n"
                                "# Cluster\r\ncluster_enabled:0\r\n");
}

void command_client(struct call *call)
{
        const struct words *words = call->words;

        if ((word_is(words->at[1], "setname") && words->count == 3) ||
            (word_is(words->at[1], "setinfo") && words->count == 4))
                reply_ok(call->reply);
        else
                fail_subcommand(call);
}

/* Any password is accepted, because access.c has already checked the client's user. So a program that was set up for a
 * real Redis can keep sending its password. */
void command_auth(struct call *call)
{
        reply_ok(call->reply);
}

void command_script(struct call *call)
{
        const struct words *words = call->words;
        const struct word last = words->at[words->count - 1];

        if (word_is(words->at[1], "load") && words->count == 3) {
                struct script *script = script_load(last, call->reply);
                if (script)
                        reply_text(call->reply, script->digest);
                (void)script_unref(script);
        } else if (word_is(words->at[1], "exists") && words->count > 2) {
                reply_array(call->reply, words->count - 2);
                for (size_t i = 2; i < words->count; i++) {
                        struct script *script = script_find(words->at[i]);
                        reply_integer(call->reply, script != NULL);
                        (void)script_unref(script);
                }
        } else if (word_is(words->at[1], "flush") &&
                   (words->count == 2 || (words->count == 3 && (word_is(last, "sync") || word_is(last, "async"))))) {
                scripts_forget();
                reply_ok(call->reply);
        } else {
                fail_subcommand(call);
        }
}
