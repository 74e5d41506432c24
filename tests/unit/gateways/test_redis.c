/* Commands of dlock-redis, with a cluster that gives the answers which the test names. */
#include <inttypes.h>
#include <string.h>

#include "base/os/clock.h"
#include "base/text.h"
#include "gateway/cluster.h"
#include "net/loop.h"
#include "net/owner.h"
#include "redis/access.h"
#include "redis/pipeline.h"
#include "redis/sandbox.h"
#include "redis/script.h"
#include "unit/suite.h"

#define RELEASE "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end return 0"
#define SEND(...) send_words((const char *const[]){ __VA_ARGS__, NULL })

static struct requests requests;
static struct sender sender;
static uint64_t scripts_until_ms;
static bool is_gone, clock_runs;
static char asked[1024], replied[1024], undone[256];
static enum dlock_operation operation;
static cluster_handler handler;
static void *handler_context;

uint64_t __real_clock_monotonic_ms(void);
uint64_t __wrap_clock_monotonic_ms(void);

/* The clock stands still. On a busy machine, a slow script would otherwise make its next run wait (Z8). */
uint64_t __wrap_clock_monotonic_ms(void)
{
        return clock_runs ? __real_clock_monotonic_ms() : 1;
}

/* Notes the request as "extend a token=7 ms=500". */
int cluster_ask(_unused_ struct cluster *cluster, _unused_ const char *client, const struct dlock_request *request,
                cluster_handler new_handler, void *context, _unused_ struct cluster_call **ret_call)
{
        static const char *const names[] = { [DLOCK_OP_PREEMPT] = "preempt",
                                             [DLOCK_OP_RELEASE] = "release",
                                             [DLOCK_OP_EXTEND] = "extend",
                                             [DLOCK_OP_SHOW] = "show" };
        const size_t prefix = strlen(KEY_PREFIX "0/");

        ck_assert_str_eq(asked, "");
        ck_assert(request->operation != DLOCK_OP_SHOW || request->consistent);
        text_add(asked, sizeof(asked), "%s %s", names[request->operation], request->lock + prefix);
        for (size_t i = 0; i < request->further_count; i++)
                text_add(asked, sizeof(asked), " %s", request->further[i] + prefix);
        if (request->token != 0)
                text_add(asked, sizeof(asked), " token=%" PRIu64, request->token);
        if (request->fixed_ms != 0)
                text_add(asked, sizeof(asked), " ms=%" PRId64, (int64_t)request->fixed_ms);
        if (request->operation == DLOCK_OP_EXTEND && !request->only_longer)
                text_add(asked, sizeof(asked), " shorter");
        operation = request->operation;
        handler = new_handler;
        handler_context = context;
        return 0;
}

/* It never ends. */
void cluster_undo(_unused_ struct cluster *cluster, _unused_ const char *client, const char *const locks[],
                  uint64_t token, _unused_ cluster_undo_handler undo_handler, _unused_ void *context)
{
        text_add(undone, sizeof(undone), "%s token=%" PRIu64, locks[0], token);
}

/* The descriptor is the uid. A negative one is on another host, and claims to be root. */
enum owner_kind owner_of_peer(int fd, uid_t *ret_uid)
{
        *ret_uid = (uid_t)MAX(fd, 0);
        return fd < 0 ? OWNER_REMOTE : OWNER_LOCAL;
}

static bool has_left(_unused_ struct sender *each)
{
        return is_gone;
}

static void take_reply(_unused_ struct sender *each, const struct bytes *reply)
{
        (void)snprintf(replied, sizeof(replied), "%.*s", (int)reply->size - 2, reply->data);
}

static void set_up(void)
{
        requests = (struct requests){ .rule_until_ms = UINT64_MAX };
        sender = (struct sender){ .has_left = has_left,
                                  .take_reply = take_reply,
                                  .scripts_until_ms = &scripts_until_ms };
        *asked = *undone = '\0';
        is_gone = clock_runs = false;
        ck_assert_int_eq(loop_new(&requests.loop), 0);
}

static void tear_down(void)
{
        ck_assert_str_eq(asked, "");
        requests_done(&requests);
        scripts_forget();
        loop_free(requests.loop);
}

FIXTURE(set_up, tear_down)

static void send_words(const char *const words[])
{
        struct reply command = { 0 };
        size_t count = 0;

        while (words[count])
                count++;
        reply_array(&command, count);
        for (size_t i = 0; i < count; i++)
                reply_string(&command, words[i], strlen(words[i]));
        *replied = '\0';
        scripts_until_ms = 0;
        struct request *request = request_prepare(&requests, &sender, command.bytes.data, command.bytes.size);
        if (request)
                request_begin(request, clock_monotonic_ms());
        bytes_done(&command.bytes);
}

static void give(const char *request, struct dlock_answer given)
{
        ck_assert_str_eq(asked, request);
        ck_assert_str_eq(replied, "");
        *asked = '\0';
        given.operation = operation;
        given.reason = given.outcome == DLOCK_YES || given.outcome == DLOCK_NO ? "" : "the reason";
        handler(&given, handler_context);
}

static void answer(const char *request, enum dlock_outcome outcome)
{
        give(request, (struct dlock_answer){ .outcome = outcome, .token = 9 });
}

/* Its time is over, but its end is not committed. */
static void held(const char *request, const char *value, uint64_t token)
{
        const struct dlock_row row = { .note = value, .token = token, .lease = DLOCK_LEASE_FIXED };

        give(request, (struct dlock_answer){ .outcome = DLOCK_YES, .rows = &row, .count = 1 });
}

#define ck_assert_fails(text) ck_assert_msg(*replied == '-' && strstr(replied, text), "the reply is %s", replied)

TEST(set_nx_is_one_request)
{
        SEND("SET", "a", "me", "NX", "EX", "3456000");
        answer("preempt a ms=3456000000", DLOCK_YES);
        ck_assert_str_eq(replied, "+OK");
        SEND("SET", "a", "me", "PX", "3456000001", "NX");
        ck_assert_fails("at most 40 days");
        SEND("SET", "a", "me", "NX");
        answer("preempt a ms=-1", DLOCK_NO);
        ck_assert_str_eq(replied, "$-1");
        SEND("SET", "a", "you", "EX", "NX", "EX", "5");
        held("show a", "me", 7);
        ck_assert_fails("nobody overwrites a holder");
}

TEST(a_lock_that_changes_its_holder_after_the_read_is_not_released)
{
        SEND("EVAL", RELEASE, "1", "a", "me");
        held("show a", "me", 7);
        answer("release a token=7", DLOCK_NO);
        held("show a", "you", 8);
        ck_assert_str_eq(replied, ":0");
}

TEST(a_condition_is_compared_again_if_the_holder_changes_after_the_read)
{
        SEND("DELEX", "a", "IFEQ", "me");
        held("show a", "me", 7);
        answer("release a token=7", DLOCK_NO);
        held("show a", "you", 8);
        ck_assert_str_eq(replied, ":0");
        SEND("SET", "a", "nx", "IFEQ", "nx", "PX", "500");
        held("show a", "nx", 7);
        answer("extend a token=7 ms=500", DLOCK_NO);
        answer("show a", DLOCK_NO);
        ck_assert_str_eq(replied, "$-1");
}

TEST(a_token_is_read_anew_and_told_only_to_its_holder)
{
        SEND("SETNX", "a", "me");
        answer("preempt a ms=-1", DLOCK_YES);
        SEND("DLOCK.TOKEN", "a", "me");
        held("show a", "me", 9);
        ck_assert_str_eq(replied, ":9");
        SEND("DLOCK.TOKEN", "a", "me");
        held("show a", "you", 10);
        ck_assert_str_eq(replied, "$-1");
}

/* Z11 */
TEST(only_a_release_of_a_recent_grant_needs_no_read)
{
        static const char *const others[] = {
                "return redis.call('get', KEYS[1])",
                "if redis.call('pttl', KEYS[1]) == 1 then redis.call('del', KEYS[1]) end",
                "if redis.call('persist', KEYS[1]) == 1 then redis.call('del', KEYS[1]) end",
                "redis.call('del', KEYS[1]) error('held')",
        };

        SEND("SETNX", "a", "me");
        answer("preempt a ms=-1", DLOCK_YES);
        for (size_t i = 0; i < ARRAY_SIZE(others); i++) {
                SEND("EVAL", others[i], "1", "a", "me");
                answer("show a", DLOCK_NO);
        }
        SEND("EVAL", RELEASE, "1", "a", "me");
        answer("release a token=9", DLOCK_YES);
        ck_assert_str_eq(replied, ":1");
        SEND("EVAL", RELEASE, "1", "a", "me");
        answer("release a token=9", DLOCK_NO);
        held("show a", "me", 10);
        answer("release a token=10", DLOCK_YES);
        ck_assert_str_eq(replied, ":1");
        clock_runs = true;
        SEND("EVAL", RELEASE, "1", "a", "me");
        answer("show a", DLOCK_NO);
        ck_assert_str_eq(replied, ":0");
}

TEST(a_command_begins_again_20_times)
{
        SEND("PEXPIRE", "a", "500");
        for (int i = 0; i <= 20; i++) {
                held("show a", "me", 7);
                answer("extend a token=7 ms=500", DLOCK_NO);
        }
        ck_assert_fails("too often");
}

TEST_LOOP(only_a_command_that_asks_for_less_time_may_shorten_a_lock, 0, 3)
{
        const struct dlock_row row = {
                .note = "me", .token = 7, .lease = DLOCK_LEASE_FIXED, .expires_ms = (int64_t[]){ 500, 501, -1 }[_i]
        };

        SEND("PEXPIRE", "a", "500");
        give("show a", (struct dlock_answer){ .outcome = DLOCK_YES, .rows = &row, .count = 1 });
        answer(_i == 0 ? "extend a token=7 ms=500" : "extend a token=7 ms=500 shorter", DLOCK_YES);
        if (row.expires_ms < 0)
                answer("show a", DLOCK_NO); /* its first TTL is over already */
        ck_assert_str_eq(replied, ":1");
}

TEST(extensions_come_before_releases_and_a_no_after_a_release_counts_as_done)
{
        SEND("EVAL", "return redis.call('del', 'a', 'b') + redis.call('expire', 'c', 3 / 1.5)", "3", "a", "b", "c");
        held("show a", "me", 5);
        held("show b", "me", 6);
        held("show c", "me", 7);
        answer("extend c token=7 ms=2000", DLOCK_YES);
        answer("release a token=5", DLOCK_YES);
        answer("release b token=6", DLOCK_NO);
        ck_assert_str_eq(replied, ":3");
}

TEST(several_keys_are_acquired_all_or_none)
{
        SEND("MSETNX", "b", "me", "a", "me", "b", "me");
        answer("show b", DLOCK_NO);
        answer("show a", DLOCK_NO);
        answer("preempt b a ms=-1", DLOCK_NO);
        answer("show b", DLOCK_NO);
        give("show a", (struct dlock_answer){ .outcome = DLOCK_NO, .free_in_ms = 500 });
        ck_assert_str_eq(replied, ":0");
}

/* The key a is held with the value "me", and b is free. */
static const char *const refused[][2] = {
        { "redis.call('set', 'a', 'you')", "nobody overwrites a holder" },
        { "redis.call('del', 'a') redis.call('setnx', 'a', 'you')", "nobody overwrites a holder" },
        { "if redis.call('pttl', 'a') == 1 then redis.call('del', 'a') end", "has read its time" },
        { "redis.call('set', 'b', 'me')", "must acquire all of its keys" },
        { "redis.call('del', 'a') redis.call('get', 'c')", "only the keys in KEYS" },
        { "redis.call('select', 0) redis.call('del', 'a') redis.call('select', 1)", "only the database" },
        { "redis.call('del', 'a') redis.pcall('flushdb') return 1", "-ERR unknown command" },
        { "redis.call('del', 'a') redis.call('eval', 'return 1', 0)", "not allowed from script" },
        { "redis.call('del', 'a') return redis.error_reply('NO way')", "-NO way" },
        { "redis.call('del', 'a') error({})", "unknown error" },
        { "redis.call('del', {})", "string expected" },
        { "redis.call()", "1 to 64 arguments" },
        { "redis.call(unpack({}, 1, 65))", "1 to 64 arguments" },
        { "redis.call('del', 'a') while true do end", "the script has used its" },
        { "local function f() return 1 + f() end f()", "the script has used its" },
        { "local s = 'x' while true do s = s .. s end", "bytes of memory" },
        { "local t = {} for i = 1, 1e9 do t[i] = {i, i, i, i} end", "the script has used its" },
        { "local s = '\\0' for i = 1, 18 do s = s .. s end while s <= s do end", "its 20 ms" },
        { "local t = {} for i = 1, 70 do t[i + 0.5] = 1 end for i = 0, 50 do t[1 << i] = 1 end table.insert(t, 1, 1)",
          "too long" },
        { "local s = ' ' for i = 1, 18 do s = s .. s end s = s .. 1 "
          "local t = {} for i = 1, 1000 do t[i] = s end math.max(unpack(t))",
          "its 20 ms" },
        { "redis.call('del', 'a') return mistyped", "nonexistent global variable 'mistyped'" },
        { "redis.call('del', 'a') new = 1", "nonexistent global variable 'new'" },
        { "return unpack({}, 1, 1e9)", "too many results" },
        { "local t = {} t[1] = t return t", "levels" },
        { "local t = {1} for i = 1, 15 do t = {t, t, t, t, t, t, t, t} end return t", "the reply has more than" },
        { "return ('x'):rep(10)", "nil value" },
        { "return ('x'):find('x')", "nil value" },
};

TEST_LOOP(a_script_that_fails_or_is_refused_changes_nothing, 0, ARRAY_SIZE(refused))
{
        clock_runs = strstr(refused[_i][1], "20 ms") != NULL;
        SEND("EVAL", refused[_i][0], "2", "a", "b");
        held("show a", "me", 7);
        answer("show b", DLOCK_NO);
        ck_assert_fails(refused[_i][1]);
}

TEST(a_script_has_only_the_functions_of_the_manual_and_a_new_state)
{
        SEND("EVAL", "string.rep = 1", "0");
        SEND("EVAL",
             "local n = 0 for _, v in pairs(_ENV) do n = n + 1 "
             "if type(v) == 'table' then for _ in pairs(v) do n = n + 100 end end end return n",
             "0");
        ck_assert_str_eq(replied, ":1013");
}

/* Z5. The first script fits into an image, the second one outgrows it while it runs, and the third one has none. */
TEST_LOOP(a_script_sees_nothing_of_its_earlier_runs, 0, 3)
{
        char text[REDIS_SCRIPT_BYTES_MAX] = "";

        for (int i = 0; _i == 2 && i < 1000; i++)
                text_add(text, sizeof(text), "type('%d') ", i);
        text_add(text, sizeof(text),
                 "local seen = tostring(string.left) .. tostring(KEYS.left) .. #ARGV .. type(type) .. ('ab'):len() "
                 "for i = 1, %d do math[i] = {i} end "
                 "string.left, KEYS.left, ARGV[9], string.len, type = ARGV[1], 1, 1, nil, nil return seen",
                 _i == 1 ? 2000 : 1);
        for (int i = 0; i < 3; i++) {
                SEND("EVAL", text, "0", "secret");
                ck_assert_str_eq(replied, "$16\r\nnilnil1function2");
                if (i == 1)
                        SEND("EVAL", "redis.call = nil error('x')", "0");
        }
}

TEST(bytecode_and_long_scripts_are_refused)
{
        static char text[REDIS_SCRIPT_BYTES_MAX + 2];
        struct reply reply = { 0 };

        ck_assert(sandbox_compile((struct word){ "return", 6 }, &reply));
        SEND("EVAL", "\x1bLuaT", "0");
        ck_assert_fails("attempt to load a binary chunk");
        SEND("SCRIPT", "LOAD", memset(text, ' ', REDIS_SCRIPT_BYTES_MAX + 1));
        ck_assert_fails("at most 16384 bytes");
        SEND("EVAL", text + 1, "0");
        ck_assert_str_eq(replied, "$-1");
        SEND("EVAL", (char *)memset(text, '(', REDIS_SCRIPT_BYTES_MAX + 1) + 1, "0");
        ck_assert_fails("compiling");
}

TEST(the_least_recently_used_script_is_forgotten_but_not_while_it_runs)
{
        char digests[REDIS_SCRIPTS_MAX + 1][41], text[32];

        for (int i = 0; i <= REDIS_SCRIPTS_MAX; i++) {
                (void)snprintf(text, sizeof(text), "return %d", i);
                SEND("SCRIPT", "LOAD", text);
                (void)snprintf(digests[i], sizeof(digests[i]), "%.40s", replied + strlen("$40\r\n"));
                SEND("EVALSHA", digests[0], "0");
        }
        SEND("SCRIPT", "EXISTS", digests[0], digests[1], digests[2]);
        ck_assert_str_eq(replied, "*3\r\n:1\r\n:0\r\n:1");
        SEND("EVALSHA", digests[2], "1", "a");
        scripts_forget();
        answer("show a", DLOCK_NO);
        ck_assert_str_eq(replied, ":2");
        SEND("EVALSHA", digests[2], "1", "a");
        ck_assert_fails("-NOSCRIPT");
}

TEST(any_other_outcome_is_an_error_with_its_reason)
{
        SEND("GET", "a");
        answer("show a", DLOCK_UNREACHABLE);
        ck_assert_str_eq(replied, "-UNAVAILABLE unreachable: the reason");
        SEND("DEL", "a");
        held("show a", "me", 7);
        answer("release a token=7", DLOCK_UNKNOWN);
        ck_assert_str_eq(replied, "-UNAVAILABLE unknown: the reason");
        SEND("SETNX", "a", "me");
        answer("preempt a ms=-1", DLOCK_REJECTED);
        ck_assert_str_eq(replied, "-UNAVAILABLE rejected: the reason");
        ck_assert_str_eq(undone, "");
}

TEST_LOOP(an_acquisition_that_nobody_hears_of_is_undone_and_its_value_is_not_shown, 0, 2)
{
        is_gone = _i;
        SEND("SETNX", "a", "me");
        answer("preempt a ms=-1", is_gone ? DLOCK_YES : DLOCK_UNKNOWN);
        ck_assert_fails("unknown");
        ck_assert_str_eq(undone, is_gone ? "redis-key/0/a token=9" : "redis-key/0/a token=0");
        SEND("GET", "a");
        held("show a", "you", 8);
        ck_assert_str_eq(replied, "$3\r\nyou");
        SEND("GET", "a");
        held("show a", "me", 9);
        ck_assert_str_eq(replied, "");
}

/* Z4. tests/system/client/test_redis.py has the members of the group. */
TEST(other_users_and_other_hosts_are_refused)
{
        char refusal[160];

        ck_assert(access_allows(0, refusal, sizeof(refusal)));
        ck_assert(!access_allows(1, refusal, sizeof(refusal)));
        ck_assert_ptr_nonnull(strstr(refusal, "is not in the group dlock-redis"));
        ck_assert(!access_allows(-1, refusal, sizeof(refusal)));
        ck_assert_str_eq(refusal, "dlock-redis serves only users of its own host");
}

static void wake(_unused_ struct pipeline *pipeline)
{
}

static void add_get(struct pipeline *pipeline, char key)
{
        char command[32];

        pipeline_add(pipeline, command,
                     (size_t)snprintf(command, sizeof(command), "*2\r\n$3\r\nGET\r\n$1\r\n%c\r\n", key));
}

TEST(a_command_waits_only_for_its_own_key_and_a_pipeline_leaves_a_share)
{
        struct pipeline pipeline = { &requests, .wake = wake };
        struct bytes out = { 0 };

        pipeline_init(&pipeline);
        add_get(&pipeline, 'a');
        *asked = *replied = '\0';
        add_get(&pipeline, 'a');
        add_get(&pipeline, 'b');
        answer("show b", DLOCK_NO);
        pipeline_advance(&pipeline, &out);
        ck_assert_uint_eq(out.size, 0);
        while (pipeline_has_space(&pipeline))
                add_get(&pipeline, 'a');
        ck_assert_uint_eq(pipeline.count, REDIS_PIPELINED_MAX / 2);
        requests_done(&requests);
        pipeline_done(&pipeline);
        ck_assert(requests.pipelines.weight == 0 && requests.pipelines.busy_count == 0);
}

/* The words have one space between them. */
static void add_command(struct pipeline *pipeline, const char *text)
{
        struct reply command = { 0 };
        size_t count = 1;

        for (const char *space = text; (space = strchr(space, ' ')); space++)
                count++;
        reply_array(&command, count);
        for (size_t size = 0; count > 0; count--, text += size + 1) {
                size = strcspn(text, " ");
                reply_string(&command, text, size);
        }
        pipeline_add(pipeline, command.bytes.data, command.bytes.size);
        bytes_done(&command.bytes);
}

static void expect_replies(struct pipeline *pipeline, const char *expected)
{
        struct bytes out = { 0 };

        pipeline_advance(pipeline, &out);
        bytes_put(&out, "", 1);
        ck_assert_str_eq((const char *)out.data, expected);
        bytes_done(&out);
}

/* Z9 */
TEST(commands_share_a_read_that_began_after_they_arrived_until_one_changes_the_key)
{
        static const char *const commands[] = {
                "EXISTS a", "EXISTS a", "SETNX a you", "MGET b a", "DEL a", "EXISTS a"
        };
        struct pipeline pipeline = { &requests, .wake = wake };

        *replied = '\0';
        pipeline_init(&pipeline);
        for (size_t i = 0; i < ARRAY_SIZE(commands); i++)
                add_command(&pipeline, commands[i]);
        answer("show a", DLOCK_NO);
        expect_replies(&pipeline, ":0\r\n");
        held("show a", "me", 7);
        expect_replies(&pipeline, ":1\r\n:0\r\n");
        answer("show b", DLOCK_NO);
        expect_replies(&pipeline, "*2\r\n$-1\r\n$2\r\nme\r\n");
        answer("release a token=7", DLOCK_YES);
        expect_replies(&pipeline, ":1\r\n");
        answer("show a", DLOCK_NO);
        expect_replies(&pipeline, ":0\r\n");
}
