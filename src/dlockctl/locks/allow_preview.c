/* allow_preview.c - reads the answer to DLOCK_OP_PREVIEW, and prints it. */
#include "allow_preview.h"

#include <inttypes.h>
#include <string.h>

#include "base/os/clock.h"
#include "format/line.h"
#include "report/requests.h"
#include "report/rules.h"

/* Further takers are counted, but not named. */
#define TAKERS_SHOWN 20
#define MINUTE_MS 60000

/* One line of the answer, with its fields in this order. */
struct taker {
        bool is_newly_refused; /* only the change refuses this user */
        uint64_t times;        /* how often the user has acquired such a lock */
        uint64_t last_wall_ms;
        uint64_t holds;
        char user[65]; /* "*" stands for clients over TCP, which have no user */
        char host[65]; /* "-" stands for no host */
};

static bool has_user(const struct taker *taker)
{
        return strcmp(taker->user, "*") != 0;
}

static bool has_host(const struct taker *taker)
{
        return strcmp(taker->host, "-") != 0;
}

/* Reads a line, and moves *text behind it. Returns false at the end, or at a malformed line. */
static bool next_taker(const char **text, struct taker *ret_taker)
{
        struct line line;

        if (!line_next(text, ' ', &line))
                return false;
        ret_taker->is_newly_refused = line_read_number(&line) == 1;
        ret_taker->times = line_read_number(&line);
        ret_taker->last_wall_ms = line_read_number(&line);
        ret_taker->holds = line_read_number(&line);
        line_read_text(&line, ret_taker->user, sizeof(ret_taker->user));
        line_read_text(&line, ret_taker->host, sizeof(ret_taker->host));
        return !line.bad;
}

static bool next_refused_taker(const char **text, struct taker *ret_taker)
{
        while (next_taker(text, ret_taker))
                if (ret_taker->is_newly_refused)
                        return true;

        return false;
}

struct allow_preview allow_preview_ask(const struct tool *tool, const char *name, const char *who)
{
        const struct dlock_request request = request_preview_rule(name, who);
        struct allow_preview preview = { .name = name, .who = who, .takers = "" };
        struct dlock_answer answer;
        struct taker taker;

        tool_require(tool_request(tool, &request, &answer));
        /* The text is copied, because the next request frees the answer. */
        if (answer.data)
                preview.takers = phrase("%s", (const char *)answer.data);

        const char *rest = preview.takers;
        while (next_taker(&rest, &taker)) {
                if (taker.is_newly_refused)
                        preview.refused_count++;
                preview.other_holders += taker.holds;
        }

        return preview;
}

static const char *describe_time_since(uint64_t wall_ms)
{
        const uint64_t now_ms = clock_wall_ms();
        uint64_t ago_ms = now_ms > wall_ms ? now_ms - wall_ms : 0;

        if (ago_ms >= 2 * MINUTE_MS)
                ago_ms -= ago_ms % MINUTE_MS;

        return words_duration(ago_ms);
}

static const char *describe_user(const struct taker *taker)
{
        if (has_user(taker))
                return has_host(taker) ? phrase("%s on %s", taker->user, taker->host) : taker->user;

        return has_host(taker) ? phrase("clients over TCP from %s", taker->host) : "clients over TCP";
}

/* Returns "alice on db1 (12 times, last 3 min ago)". */
static const char *describe_taker(const struct taker *taker)
{
        return phrase("%s (%" PRIu64 " %s, last %s ago)", describe_user(taker), taker->times,
                      taker->times == 1 ? "time" : "times", describe_time_since(taker->last_wall_ms));
}

void allow_preview_print(const struct allow_preview *preview)
{
        const bool is_removal = preview->who[0] == '\0';
        const char *rest = preview->takers;
        struct taker taker;
        char *list = "";

        for (size_t i = 0; i < TAKERS_SHOWN; i++) {
                if (!next_refused_taker(&rest, &taker))
                        break;
                phrase_join(&list, ", ", describe_taker(&taker));
        }
        if (preview->refused_count > TAKERS_SHOWN)
                phrase_add(&list, " and %" PRIu64 " more", preview->refused_count - TAKERS_SHOWN);

        tool_say("Not changed yet. These took such locks lately, and would be refused: %s.", list);
        tool_say("%s repeat the command with --yes.", is_removal ? "To go on," : "Add them, or");
}

static struct json_object *make_taker_json(const struct taker *taker)
{
        const char *user = has_user(taker) ? taker->user : NULL;
        const char *host = has_host(taker) ? taker->host : NULL;

        return JSON_OBJECT(JSON_TEXT("user", user), JSON_TEXT("host", host), JSON_NUMBER("times", taker->times),
                           JSON_NUMBER("last_wall_ms", taker->last_wall_ms));
}

void allow_preview_print_json(const struct allow_preview *preview, bool changed)
{
        struct json_object *refused = json_object_new_array();
        const char *rest = preview->takers;
        struct taker taker;

        while (next_refused_taker(&rest, &taker))
                (void)json_object_array_add(refused, make_taker_json(&taker));

        /* tool_put_json() frees the object with all that it contains. */
        tool_put_json(JSON_OBJECT(JSON_STRING("locks", preview->name), { "who", rules_json_who(preview->who) },
                                  JSON_BOOL("changed", changed), { "refused", refused },
                                  JSON_NUMBER("other_holders", preview->other_holders)));
}
