/* command_session.c - the Redis commands without keys. Clients send most of them when they connect.
 *
 * A struct call is one command. Its "words" are the name and the arguments, whose number command.c has checked. Its
 * "session" has the settings of the connection. Each command writes one reply. reply_fail() writes an error, and
 * returns false. */
#include <string.h>

#include "redis/command.h"
#include "redis/script.h"

/* Clients choose their commands by this version. Below 8.4, StackExchange.Redis extends and releases a lock in a
 * transaction, which the gateway refuses. From 8.4 on, it uses SET and DELEX with IFEQ. */
#define REDIS_VERSION "8.4.0"

static void reply_text(struct reply *reply, const char *text)
{
        reply_string(reply, text, strlen(text));
}

static void reply_pair(struct reply *reply, const char *name, const char *text)
{
        reply_text(reply, name);
        reply_text(reply, text);
}

static void fail_subcommand(struct call *call)
{
        const struct word name = call->words->at[1];

        reply_fail(call->reply,
                   "ERR unknown subcommand '%.*s', or wrong number of arguments: dlock-redis serves only locks",
                   (int)MIN(name.size, (size_t)64), name.data);
}

static bool has_valid_hello_options(const struct words *words)
{
        size_t position = 2;

        while (position < words->count) {
                if (word_is(words->at[position], "auth"))
                        position += 3;
                else if (word_is(words->at[position], "setname"))
                        position += 2;
                else
                        return false;
        }
        return position == words->count;
}

/* Obeys HELLO VERSION [AUTH USER PASSWORD] [SETNAME NAME]. Both options are ignored. */
static bool switch_protocol(struct call *call)
{
        const struct words *words = call->words;
        int64_t version;

        if (!word_to_integer(words->at[1], &version))
                return reply_fail(call->reply, "ERR Protocol version is not an integer or out of range");
        if (version != 2 && version != 3)
                return reply_fail(call->reply, "NOPROTO unsupported protocol version");
        if (!has_valid_hello_options(words))
                return reply_fail(call->reply, ERROR_SYNTAX);

        call->session->is_resp3 = version == 3;
        call->reply->is_resp3 = version == 3;
        return true;
}

void command_hello(struct call *call)
{
        struct reply *reply = call->reply;

        if (call->words->count > 1 && !switch_protocol(call))
                return;

        reply_map(reply, /* pairs= */ 7);
        reply_pair(reply, "server", "redis");
        reply_pair(reply, "version", REDIS_VERSION);
        reply_text(reply, "proto");
        reply_integer(reply, reply->is_resp3 ? 3 : 2);
        reply_text(reply, "id");
        reply_integer(reply, (int64_t)call->session->id);
        reply_pair(reply, "mode", "standalone");
        reply_pair(reply, "role", "master");
        reply_text(reply, "modules");
        reply_array(reply, 0);
}

/* PING [TEXT], and ECHO TEXT */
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

/* CLIENT SETNAME NAME and CLIENT SETINFO KEY VALUE are accepted, and ignored. */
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

/* --- SCRIPT. A script is named by the digest of its text. script_load() and script_find() return a reference. --- */

/* SCRIPT LOAD TEXT */
static void load_script(struct call *call)
{
        struct script *script = script_load(call->words->at[2], call->reply);
        if (!script)
                return; /* the reply has the error */

        reply_text(call->reply, script->digest);
        (void)script_unref(script);
}

/* SCRIPT EXISTS DIGEST... */
static void report_scripts(struct call *call)
{
        reply_array(call->reply, call->words->count - 2);
        for (size_t i = 2; i < call->words->count; i++) {
                struct script *script = script_find(call->words->at[i]);

                reply_integer(call->reply, script != NULL);
                (void)script_unref(script);
        }
}

/* SCRIPT FLUSH [SYNC | ASYNC] */
static void flush_scripts(struct call *call)
{
        const struct words *words = call->words;
        const bool has_mode = words->count == 3 && (word_is(words->at[2], "sync") || word_is(words->at[2], "async"));

        if (words->count > 2 && !has_mode) {
                fail_subcommand(call);
                return;
        }

        scripts_forget();
        reply_ok(call->reply);
}

void command_script(struct call *call)
{
        const struct word subcommand = call->words->at[1];

        if (word_is(subcommand, "load") && call->words->count == 3)
                load_script(call);
        else if (word_is(subcommand, "exists") && call->words->count > 2)
                report_scripts(call);
        else if (word_is(subcommand, "flush"))
                flush_scripts(call);
        else
                fail_subcommand(call);
}
