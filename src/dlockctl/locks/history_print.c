/* history_print.c - has one section for each format. The strings from phrase() are freed after each entry. */
#include "history_print.h"

#include <inttypes.h>
#include <string.h>

#include "base/text.h"
#include "format/event_detail.h"
#include "format/rule.h"

#define KIND_COLUMNS 13
#define LOCK_COLUMNS 32

static size_t get_position(const struct history_entry *entry)
{
        return (size_t)(entry->event - entry->answer->events);
}

/* Returns the user, host and note of a request for several locks, whose detail names the other locks. Otherwise "". */
static const char *get_requester_of_several(const struct history_entry *entry)
{
        return dlock_answer_requester(entry->answer, get_position(entry));
}

/* --- lines --- */

/* In an event that opens or ends a session, the token is the id of that session. */
static bool is_of_session(const struct dlock_event *event)
{
        if (strcmp(event->kind, "open") == 0)
                return true;

        return TEXT_IS_ONE_OF(event->kind, "close", "expire") && event->lock[0] == '\0';
}

/* Prints one of these lines, without the parts that the event lacks:
 *
 *   INDEX  TIME  KIND  DETAIL  CLIENT  token N          if it has no lock
 *   INDEX  TIME  KIND  LOCK    CLIENT  token N  DETAIL  REQUESTER */
static void print_event(const struct dlock_event *event, const char *requester)
{
        const bool has_lock = event->lock[0] != '\0';
        const bool has_client = event->client[0] != '\0';
        const bool has_detail = event->detail[0] != '\0';
        char *rest = "";

        (void)printf("%10" PRIu64 "  %s  ", event->index, words_time(event->wall_ms));

        if (has_detail && !has_lock) {
                tool_print_column(event->kind, KIND_COLUMNS);
                phrase_add(&rest, "  %s", event->detail);
        } else if (has_lock || has_client) {
                tool_print_column(event->kind, KIND_COLUMNS);
                (void)printf("  ");
                tool_print_column(event->lock, has_client ? LOCK_COLUMNS : 0);
        } else {
                tool_print(stdout, event->kind);
        }

        if (has_client)
                phrase_add(&rest, "  %s", event->client);
        if (event->token != 0)
                phrase_add(&rest, "  %s %" PRIu64, is_of_session(event) ? "session" : "token", event->token);
        if (has_lock && has_detail)
                phrase_add(&rest, "  %s", event->detail);
        if (requester[0] != '\0')
                phrase_add(&rest, "  %s", requester);
        tool_print_line(rest);
}

static void print_grant(const struct dlock_event *event, const struct history_grant *grant)
{
        const bool has_host = grant->host[0] != '\0';
        char *rest = phrase("  %s  token %" PRIu64, grant->owner, grant->token);

        if (has_host)
                phrase_add(&rest, "  on %s", grant->host);
        if (grant->note[0] != '\0')
                phrase_add(&rest, "%s%s", has_host ? ": " : "  ", grant->note);

        (void)printf("%10" PRIu64 "  %s  %-*s  ", event->index, words_time(event->wall_ms), KIND_COLUMNS, "granted");
        tool_print_column(grant->lock, LOCK_COLUMNS);
        tool_print_line(rest);
}

static void print_lines(const struct history_entry *entry)
{
        print_event(entry->event, get_requester_of_several(entry));
        for (size_t i = 0; i < entry->grant_count; i++)
                print_grant(entry->event, &entry->grants[i]);
}

/* --- the table --- */

/* Returns "ann@web1", or "ann@web1 as alice" if a person has chosen the client id. */
static const char *describe_requester(const struct requester *who, const char *client)
{
        char buffer[USER_TEXT_SIZE];

        return phrase("%s", user_text_add_client(user_text_format(who->user, who->host, buffer), client));
}

/* Only a request for a lock names its user. So this searches the page for one of this client, up to and including the
 * entry. Without one, it returns the client's id. */
static const char *name_client(const struct history_entry *entry, const char *client)
{
        const size_t events_so_far = get_position(entry) + 1;
        struct requester who;

        if (!user_text_find(entry->answer, events_so_far, client, &who))
                return client;

        return describe_requester(&who, client);
}

/* The detail of an address begins with the name of the node. People also get the name that its host has now. */
static const char *add_host_name(struct history_printer *printer, const char *detail)
{
        char name[LIMIT_NODE_NAME_BYTES + 1];
        const char *rest = event_detail_parse_node(detail, name);

        if (!printer->members)
                printer->members = members_ask(printer->dlock);
        const struct member *member = printer->members ? members_find(printer->members, name) : NULL;
        if (!member || member->link.host_name[0] == '\0')
                return detail;
        return phrase("%s%s", members_label(printer->members, name), rest);
}

static const char *describe_detail(struct history_printer *printer, const struct history_entry *entry)
{
        const struct dlock_event *event = entry->event;
        struct requester who;

        if (strcmp(event->kind, "address") == 0)
                return add_host_name(printer, event->detail);
        if (!user_text_read_event(entry->answer, get_position(entry), &who))
                return user_text_name_in(event->detail);

        /* The user and the host of a request are in the column WHO already. */
        if (get_requester_of_several(entry)[0] == '\0')
                return who.note;
        if (who.note[0] == '\0')
                return event->detail;
        return phrase("%s (%s)", who.note, event->detail);
}

/* An operator takes a lock away with a "break". Its detail ends like "uid:0 on web1: disk is dead". Returns where that
 * part begins, or NULL for any other event. */
static const char *find_breaker(const struct dlock_event *event, struct requester *ret_breaker)
{
        if (strcmp(event->kind, "break") != 0)
                return NULL;

        const char *begin = strstr(event->detail, PRINCIPAL_UID);
        if (!begin || !requester_parse(begin, ret_breaker))
                return NULL;

        return begin;
}

static void add_event_row(struct history_printer *printer, const struct history_entry *entry)
{
        const struct dlock_event *event = entry->event;
        const char *token = event->token != 0 ? phrase("%" PRIu64, event->token) : "";
        const char *who = name_client(entry, event->client);
        const char *note;
        struct requester breaker;

        const char *breaker_text = find_breaker(event, &breaker);
        if (breaker_text) {
                /* The operator moves to the column WHO, and the text before and after it stays as the note. */
                who = describe_requester(&breaker, event->client);
                note = phrase("%.*s%s", (int)(breaker_text - event->detail), event->detail, breaker.note);
        } else {
                note = describe_detail(printer, entry);
        }

        table_add(&printer->table,
                  (const char *const[]){ words_time(event->wall_ms), event->kind, event->lock, who, token, note });
        /* An operator's reason is never cut. */
        if (TEXT_IS_ONE_OF(event->kind, "break", "evict"))
                table_mark_vital(&printer->table);
}

static void add_grant_row(struct table *table, const struct history_entry *entry, const struct history_grant *grant)
{
        const char *who = name_client(entry, grant->owner);
        const char *token = phrase("%" PRIu64, grant->token);
        const char *time = words_time(entry->event->wall_ms);

        table_add(table, (const char *const[]){ time, "granted", grant->lock, who, token, grant->note });
}

static void add_rows(struct history_printer *printer, const struct history_entry *entry)
{
        if (!entry->is_event_hidden)
                add_event_row(printer, entry);
        for (size_t i = 0; i < entry->grant_count; i++)
                add_grant_row(&printer->table, entry, &entry->grants[i]);
}

/* --- JSON: an object owns what is added to it, and tool_put_json() frees it --- */

static struct json_object *make_grant_json(const struct history_grant *grant)
{
        struct json_object *object = JSON_OBJECT(JSON_STRING("lock", grant->lock), JSON_STRING("owner", grant->owner),
                                                 JSON_NUMBER("token", grant->token));

        user_text_put_host(object, grant->host);
        return JSON_ADD(object, JSON_TEXT("note", grant->note));
}

static void put_requester(struct json_object *object, const struct requester *who)
{
        JSON_ADD(object, JSON_TEXT("user", who->user));
        user_text_put_host(object, who->host);
        JSON_ADD(object, JSON_TEXT("note", who->note));
}

static void print_json(const struct history_entry *entry)
{
        const struct dlock_event *event = entry->event;
        struct json_object *granted = json_object_new_array();
        struct requester who = { .note = NULL };

        for (size_t i = 0; i < entry->grant_count; i++)
                (void)json_object_array_add(granted, make_grant_json(&entry->grants[i]));

        /* The detail of a request for one lock is split into its user, host and note. */
        const bool is_request = user_text_read_event(entry->answer, get_position(entry), &who);
        const bool is_split = is_request && get_requester_of_several(entry)[0] == '\0';
        struct json_object *detail = is_split ? NULL : tool_json_text(event->detail);
        struct json_object *object = JSON_OBJECT(JSON_NUMBER("index", event->index), JSON_NUMBER("term", event->term));

        JSON_ADD(object, JSON_STRING("kind", event->kind), JSON_TEXT("lock", event->lock));
        JSON_ADD(object, JSON_TEXT("client", event->client), JSON_TOKEN("token", event->token), { "detail", detail });
        JSON_ADD(object, JSON_NUMBER("cluster_ms", event->cluster_ms), JSON_NUMBER("wall_ms", event->wall_ms));
        if (is_request && !is_split) {
                /* dlockctl(1) promises three nulls here, beside the object "requester". */
                struct json_object *requester = json_object_new_object();

                put_requester(object, &(struct requester){ .note = NULL });
                put_requester(requester, &who);
                JSON_ADD(object, { "requester", requester });
        } else {
                put_requester(object, &who);
        }
        JSON_ADD(object, { "granted", granted });
        tool_put_json(object);
}

/* --- the printer --- */

struct history_printer history_printer_make(struct dlock *dlock, enum history_format format, int width)
{
        static const char *const titles[] = { "TIME", "EVENT", "LOCK", "WHO", "TOKEN", "NOTE", NULL };
        enum { TIME = 1, EVENT, LOCK, WHO, TOKEN, NOTE }; /* a table numbers its columns from 1 */

        return (struct history_printer){
                .dlock = dlock,
                .format = format,
                .width = width,
                /* A narrow terminal never cuts TIME and EVENT. It shortens NOTE, and then leaves out TOKEN and NOTE. */
                .table = { .titles = titles, .whole = TIME, .state = EVENT, .prose = NOTE, .spare = { TOKEN, NOTE } },
        };
}

void history_printer_add(struct history_printer *printer, const struct history_entry *entry)
{
        PHRASE_SCOPE;

        switch (printer->format) {
        case HISTORY_LINES:
                print_lines(entry);
                break;
        case HISTORY_TABLE:
                add_rows(printer, entry);
                break;
        case HISTORY_JSON:
                print_json(entry);
                break;
        }

        printer->has_printed = true;
}

void history_printer_flush(struct history_printer *printer)
{
        table_print(&printer->table, printer->width);
}

void history_printer_done(struct history_printer *printer)
{
        members_free(&printer->members);
}
