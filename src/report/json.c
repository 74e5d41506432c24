#include "json.h"

#include "format/principal.h"
#include "report/maps.h"

struct json_object *tool_json_object(const struct json_member *members)
{
        struct json_object *object = json_object_new_object();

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
        if (cause == DLOCK_CAUSE_NONE)
                return;
        json_object_object_add(object, "cause", tool_json_text(dlock_cause_name(cause)));
        json_object_object_add(object, "temporary", json_object_new_boolean(dlock_cause_is_temporary(cause)));
}

void tool_json_host(struct json_object *object, const char *host, int is_verified)
{
        json_object_object_add(object, "host", tool_json_text(host));
        json_object_object_add(object, "host_verified", *host ? json_object_new_boolean(is_verified) : NULL);
}

struct json_object *tool_json_user(const char *principal, const char *host)
{
        struct json_object *object = json_object_new_object();
        bool is_root = principal_is_root(principal);
        PHRASE_SCOPE;
        const char *id = phrase("%.*s", (int)principal_user_size(principal), principal);

        json_object_object_add(object, "name", json_object_new_string(is_root ? "root" : id));
        if (!is_root && *host && principal_is_local(principal))
                json_object_object_add(object, "id", json_object_new_string(phrase("%s@%s", id, host)));
        return object;
}

static void add_holder(struct json_object *object, const struct dlock_row *row)
{
        json_object_object_add(object, "user", json_object_new_string(row->user));
        tool_json_host(object, row->host, row->host_verified);
        json_object_object_add(object, "unit", tool_json_text(row->unit));
        json_object_object_add(object, "pid", tool_json_token(row->pid));
        json_object_object_add(object, "note", tool_json_text(row->note));
}

void tool_json_hold(struct json_object *object, const struct dlock_row *row)
{
        json_object_object_add(object, "owner", json_object_new_string(row->owner));
        json_object_object_add(object, "token", json_object_new_uint64(row->token));
        json_object_object_add(object, "held_ms", json_object_new_uint64(row->held_ms));
        json_object_object_add(object, "since_wall_ms", json_object_new_uint64(row->since_wall_ms));
        json_object_object_add(object, "session", tool_json_token(row->session));
        json_object_object_add(object, "ttl_ms", tool_json_token(row->ttl_ms));
        json_object_object_add(object, "lock_delay_ms", tool_json_token(row->lock_delay_ms));
        json_object_object_add(object, "expires_ms", tool_json_age(row->expires_ms));
        json_object_object_add(object, "lease", json_object_new_boolean(row->lease));
        json_object_object_add(object, "fixed", json_object_new_boolean(row->lease == DLOCK_LEASE_FIXED));
        json_object_object_add(object, "broken", json_object_new_boolean(row->broken));
        add_holder(object, row);
}

void tool_json_row(struct json_object *object, const struct dlock_row *row)
{
        json_object_object_add(object, "lock", json_object_new_string(row->lock));
        tool_json_hold(object, row);
        json_object_object_add(object, "waiting", json_object_new_uint64(row->waiting));
        json_object_object_add(object, "slots", tool_json_slots(true, row->slots));
        json_object_object_add(object, "holders", json_object_new_uint64(row->holders));
}

struct json_object *tool_json_waiter(const struct dlock_row *row)
{
        struct json_object *object =
                JSON_OBJECT(JSON_STRING("owner", row->owner), JSON_NUMBER("waiter", row->token),
                            JSON_NUMBER("waiting_ms", row->held_ms), JSON_NUMBER("since_wall_ms", row->since_wall_ms),
                            { "session", tool_json_token(row->session) }, { "ttl_ms", tool_json_token(row->ttl_ms) },
                            { "slots", tool_json_slots(true, row->slots) });

        add_holder(object, row);
        return object;
}

struct json_object *tool_json_change(const struct dlock_change *change)
{
        struct json_object *object = JSON_OBJECT(
                JSON_STRING("kind", dlock_change_name(change->kind)), { "lock", tool_json_text(change->lock) },
                { "owner", tool_json_text(change->owner) }, { "token", tool_json_token(change->token) },
                { "slots", tool_json_slots(change->token != 0, change->slots) },
                { "session", tool_json_token(change->session) }, { "ttl_ms", tool_json_token(change->ttl_ms) });

        tool_json_host(object, change->host, change->host_verified);
        json_object_object_add(object, "unit", tool_json_text(change->unit));
        json_object_object_add(object, "pid", tool_json_token(change->pid));
        json_object_object_add(object, "note", tool_json_text(change->note));
        json_object_object_add(object, "index", tool_json_token(change->index));
        json_object_object_add(object, "wall_ms", tool_json_token(change->wall_ms));
        json_object_object_add(object, "after", tool_json_token(change->after));
        return object;
}

struct json_object *tool_json_member(const struct member *member)
{
        return JSON_OBJECT(JSON_STRING("name", member->name), JSON_NUMBER("id", member->id),
                           JSON_STRING("role", member->role), JSON_BOOL("witness", member->witness),
                           JSON_BOOL("preferred", member->preferred), JSON_STRING("state", member->state),
                           { "behind", tool_json_age(member->behind) }, { "address", tool_json_text(member->address) },
                           { "level", tool_json_token(member->level) }, { "host", tool_json_text(member->host) },
                           { "link", tool_json_text(member->link.kind) }, { "key", tool_json_text(member->link.key) },
                           JSON_BOOL("guest", member->link.guest), { "version", tool_json_text(member->version) },
                           { "host_name", tool_json_text(member->link.host_name) });
}

struct json_object *tool_json_status(const struct dlock_answer *answer, const struct members *members)
{
        const struct dlock_status *status = answer->status;
        const struct member *node = members_find(members, status->node);
        const struct member *leader = members_find(members, status->leader);
        struct json_object *object = json_object_new_object(), *warnings = json_object_new_array();
        uint64_t equal_index = maps_equal_index(members, status->node);
        int spare = members->connected >= 0 ? MAX(members_spare(members, NULL), 0) : -1;
        const char *text;
        PHRASE_SCOPE;

        for (size_t at = 0; (text = members_next_gap(members, &at, false));)
                (void)json_object_array_add(warnings, json_object_new_string(text));
        json_object_object_add(object, "node", tool_json_text(status->node));
        json_object_object_add(object, "role", tool_json_text(status->role));
        json_object_object_add(object, "term", json_object_new_uint64(status->term));
        json_object_object_add(object, "commit", json_object_new_uint64(status->commit));
        json_object_object_add(object, "applied", json_object_new_uint64(status->applied));
        json_object_object_add(object, "leader", tool_json_text(status->leader));
        json_object_object_add(object, "leader_age_ms", tool_json_age(status->leader_age_ms));
        json_object_object_add(object, "cluster", tool_json_text(status->cluster));
        json_object_object_add(object, "log_first", json_object_new_uint64(status->log_first));
        json_object_object_add(object, "log_last", json_object_new_uint64(status->log_last));
        json_object_object_add(object, "locks", json_object_new_uint64(status->locks));
        json_object_object_add(object, "voters", json_object_new_uint64(status->voters));
        json_object_object_add(object, "members", json_object_new_uint64(status->members));
        json_object_object_add(object, "version", tool_json_text(status->version));
        json_object_object_add(object, "server", tool_json_text(answer->server));
        json_object_object_add(object, "majority", json_object_new_boolean(*status->leader != 0));
        json_object_object_add(object, "voters_connected", tool_json_age(members->connected));
        json_object_object_add(object, "no_grants", tool_json_text(members->no_grants));
        json_object_object_add(object, "host", tool_json_text(node ? node->host : NULL));
        json_object_object_add(object, "leader_host", tool_json_text(leader ? leader->host : NULL));
        json_object_object_add(object, "host_name", tool_json_text(node ? node->link.host_name : NULL));
        json_object_object_add(object, "leader_host_name", tool_json_text(leader ? leader->link.host_name : NULL));
        json_object_object_add(object, "guest", json_object_new_boolean(node && node->link.guest));
        json_object_object_add(object, "may_fail", tool_json_age(spare));
        json_object_object_add(object, "maps_equal_index", tool_json_token(equal_index));
        json_object_object_add(object, "warnings", warnings);
        return object;
}
