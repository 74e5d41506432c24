#include "json.h"

#include "format/principal.h"
#include "report/maps.h"

struct json_object *tool_json_add(struct json_object *object, const struct json_member *members)
{
        for (; members->name; members++)
                json_object_object_add(object, members->name, members->value);
        return object;
}

struct json_object *tool_json_text(const char *text)
{
        return text && *text ? json_object_new_string(text) : NULL;
}

struct json_object *tool_json_token(uint64_t token)
{
        return token ? json_object_new_uint64(token) : NULL;
}

struct json_object *tool_json_slots(bool held, uint32_t slots)
{
        if (!held)
                return NULL;
        return slots == DLOCK_SHARED ? json_object_new_string("shared") : json_object_new_uint64(MAX(slots, 1u));
}

struct json_object *tool_json_age(int64_t age_ms)
{
        return age_ms >= 0 ? json_object_new_int64(age_ms) : NULL;
}

void tool_json_cause(struct json_object *object, int cause)
{
        if (cause != DLOCK_CAUSE_NONE)
                JSON_ADD(object, JSON_TEXT("cause", dlock_cause_name(cause)),
                         JSON_BOOL("temporary", dlock_cause_is_temporary(cause)));
}

void tool_json_host(struct json_object *object, const char *host, int is_verified)
{
        JSON_ADD(object, JSON_TEXT("host", host),
                 { "host_verified", *host ? json_object_new_boolean(is_verified) : NULL });
}

struct json_object *tool_json_user(const char *principal, const char *host)
{
        bool is_root = principal_is_root(principal);
        PHRASE_SCOPE;
        const char *id = phrase("%.*s", (int)principal_user_size(principal), principal);
        struct json_object *object = JSON_OBJECT(JSON_STRING("name", is_root ? "root" : id));

        if (!is_root && *host && principal_is_local(principal))
                JSON_ADD(object, JSON_STRING("id", phrase("%s@%s", id, host)));
        return object;
}

static struct json_object *add_holder(struct json_object *object, const struct dlock_row *row)
{
        JSON_ADD(object, JSON_STRING("user", row->user));
        tool_json_host(object, row->host, row->host_verified);
        return JSON_ADD(object, JSON_TEXT("unit", row->unit), JSON_TOKEN("pid", row->pid),
                        JSON_TEXT("note", row->note));
}

struct json_object *tool_json_hold(struct json_object *object, const struct dlock_row *row)
{
        JSON_ADD(object, JSON_STRING("owner", row->owner), JSON_NUMBER("token", row->token),
                 JSON_NUMBER("held_ms", row->held_ms), JSON_NUMBER("since_wall_ms", row->since_wall_ms),
                 JSON_TOKEN("session", row->session), JSON_TOKEN("ttl_ms", row->ttl_ms),
                 JSON_TOKEN("lock_delay_ms", row->lock_delay_ms), JSON_AGE("expires_ms", row->expires_ms),
                 JSON_BOOL("lease", row->lease), JSON_BOOL("fixed", row->lease == DLOCK_LEASE_FIXED),
                 JSON_BOOL("broken", row->broken));
        return add_holder(object, row);
}

struct json_object *tool_json_row(struct json_object *object, const struct dlock_row *row)
{
        JSON_ADD(object, JSON_STRING("lock", row->lock));
        tool_json_hold(object, row);
        return JSON_ADD(object, JSON_NUMBER("waiting", row->waiting),
                        { "slots", tool_json_slots(/* held= */ true, row->slots) },
                        JSON_NUMBER("holders", row->holders));
}

struct json_object *tool_json_waiter(const struct dlock_row *row)
{
        struct json_object *object =
                JSON_OBJECT(JSON_STRING("owner", row->owner), JSON_NUMBER("waiter", row->token),
                            JSON_NUMBER("waiting_ms", row->held_ms), JSON_NUMBER("since_wall_ms", row->since_wall_ms),
                            JSON_TOKEN("session", row->session), JSON_TOKEN("ttl_ms", row->ttl_ms),
                            { "slots", tool_json_slots(/* held= */ true, row->slots) });

        return add_holder(object, row);
}

struct json_object *tool_json_change(const struct dlock_change *change)
{
        struct json_object *object =
                JSON_OBJECT(JSON_STRING("kind", dlock_change_name(change->kind)), JSON_TEXT("lock", change->lock),
                            JSON_TEXT("owner", change->owner), JSON_TOKEN("token", change->token),
                            { "slots", tool_json_slots(change->token != 0, change->slots) },
                            JSON_TOKEN("session", change->session), JSON_TOKEN("ttl_ms", change->ttl_ms));

        tool_json_host(object, change->host, change->host_verified);
        return JSON_ADD(object, JSON_TEXT("unit", change->unit), JSON_TOKEN("pid", change->pid),
                        JSON_TEXT("note", change->note), JSON_TOKEN("index", change->index),
                        JSON_TOKEN("wall_ms", change->wall_ms), JSON_TOKEN("after", change->after));
}

struct json_object *tool_json_member(const struct member *member)
{
        return JSON_OBJECT(JSON_STRING("name", member->name), JSON_NUMBER("id", member->id),
                           JSON_STRING("role", member->role), JSON_BOOL("witness", member->witness),
                           JSON_BOOL("preferred", member->preferred), JSON_STRING("state", member->state),
                           JSON_AGE("behind", member->behind), JSON_TEXT("address", member->address),
                           JSON_TOKEN("level", member->level), JSON_TEXT("host", member->host),
                           JSON_TEXT("link", member->link.kind), JSON_TEXT("key", member->link.key),
                           JSON_BOOL("guest", member->link.guest), JSON_TEXT("version", member->version),
                           JSON_TEXT("host_name", member->link.host_name),
                           JSON_STRING("condition", member_condition(member)));
}

/* Describes each pair of voters that cannot reach each other. */
static struct json_object *list_gaps(const struct members *members)
{
        struct json_object *list = json_object_new_array();
        size_t cursor = 0;

        for (;;) {
                const char *gap = members_next_gap(members, &cursor, /* names_hosts= */ false);

                if (!gap)
                        return list;
                (void)json_object_array_add(list, json_object_new_string(gap));
        }
}

struct json_object *tool_json_missing(const struct members *members)
{
        struct json_object *list = json_object_new_array();

        for (size_t i = 0; i < members->count; i++)
                if (member_is_missing(&members->all[i]))
                        (void)json_object_array_add(list, json_object_new_string(members->all[i].name));
        return list;
}

/* Returns -1 if the list is not from the leader, which alone knows the connected voters. */
static int count_voters_that_may_fail(const struct members *members)
{
        if (members->connected < 0)
                return -1;
        return MAX(members_spare(members, /* without= */ NULL), 0);
}

struct json_object *tool_json_status(const struct dlock_answer *answer, const struct members *members)
{
        const struct dlock_status *status = answer->status;
        const struct member *node = members_find(members, status->node);
        const struct member *leading = members_find(members, status->leader);
        const int spare = count_voters_that_may_fail(members);
        PHRASE_SCOPE;
        struct json_object *warnings = list_gaps(members);

        return JSON_OBJECT(JSON_TEXT("node", status->node), JSON_TEXT("role", status->role),
                           JSON_NUMBER("term", status->term), JSON_NUMBER("commit", status->commit),
                           JSON_NUMBER("applied", status->applied), JSON_TEXT("leader", status->leader),
                           JSON_AGE("leader_age_ms", status->leader_age_ms), JSON_TEXT("cluster", status->cluster),
                           JSON_NUMBER("log_first", status->log_first), JSON_NUMBER("log_last", status->log_last),
                           JSON_NUMBER("locks", status->locks), JSON_NUMBER("voters", status->voters),
                           JSON_NUMBER("members", status->members), JSON_TEXT("version", status->version),
                           JSON_TEXT("server", answer->server), JSON_BOOL("majority", *status->leader != 0),
                           JSON_AGE("voters_connected", members->connected), JSON_TEXT("no_grants", members->no_grants),
                           JSON_TEXT("host", node ? node->host : NULL),
                           JSON_TEXT("leader_host", leading ? leading->host : NULL),
                           JSON_TEXT("host_name", node ? node->link.host_name : NULL),
                           JSON_TEXT("leader_host_name", leading ? leading->link.host_name : NULL),
                           JSON_BOOL("guest", node && node->link.guest), JSON_AGE("may_fail", spare),
                           JSON_TOKEN("maps_equal_index", maps_equal_index(members, status->node)),
                           { "warnings", warnings }, { "missing", tool_json_missing(members) });
}
