#include "json.h"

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
        return slots == DLOCK_SHARED ? json_object_new_string("shared") : json_object_new_uint64(slots > 1 ? slots : 1);
}

struct json_object *tool_json_age(int64_t age_ms)
{
        return age_ms >= 0 ? json_object_new_int64(age_ms) : NULL;
}

void tool_json_host(struct json_object *object, const char *host, int is_verified)
{
        json_object_object_add(object, "host", tool_json_text(host));
        json_object_object_add(object, "host_verified", *host ? json_object_new_boolean(is_verified) : NULL);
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
        json_object_object_add(object, "broken", json_object_new_boolean(row->broken));
        json_object_object_add(object, "user", json_object_new_string(row->user));
        tool_json_host(object, row->host, row->host_verified);
        json_object_object_add(object, "unit", tool_json_text(row->unit));
        json_object_object_add(object, "pid", row->pid ? json_object_new_uint64(row->pid) : NULL);
        json_object_object_add(object, "note", tool_json_text(row->note));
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
        struct json_object *object = json_object_new_object();

        json_object_object_add(object, "owner", json_object_new_string(row->owner));
        json_object_object_add(object, "waiter", json_object_new_uint64(row->token));
        json_object_object_add(object, "waiting_ms", json_object_new_uint64(row->held_ms));
        json_object_object_add(object, "since_wall_ms", json_object_new_uint64(row->since_wall_ms));
        json_object_object_add(object, "session", tool_json_token(row->session));
        json_object_object_add(object, "ttl_ms", tool_json_token(row->ttl_ms));
        json_object_object_add(object, "slots", tool_json_slots(true, row->slots));
        json_object_object_add(object, "user", json_object_new_string(row->user));
        tool_json_host(object, row->host, row->host_verified);
        json_object_object_add(object, "unit", tool_json_text(row->unit));
        json_object_object_add(object, "pid", row->pid ? json_object_new_uint64(row->pid) : NULL);
        json_object_object_add(object, "note", tool_json_text(row->note));
        return object;
}

struct json_object *tool_json_change(const struct dlock_change *change)
{
        struct json_object *object = json_object_new_object();

        json_object_object_add(object, "kind", json_object_new_string(dlock_change_name(change->kind)));
        json_object_object_add(object, "lock", tool_json_text(change->lock));
        json_object_object_add(object, "owner", tool_json_text(change->owner));
        json_object_object_add(object, "token", tool_json_token(change->token));
        json_object_object_add(object, "slots", tool_json_slots(change->token != 0, change->slots));
        json_object_object_add(object, "session", tool_json_token(change->session));
        json_object_object_add(object, "ttl_ms", tool_json_token(change->ttl_ms));
        tool_json_host(object, change->host, change->host_verified);
        json_object_object_add(object, "unit", tool_json_text(change->unit));
        json_object_object_add(object, "pid", tool_json_token(change->pid));
        json_object_object_add(object, "note", tool_json_text(change->note));
        json_object_object_add(object, "index", tool_json_token(change->index));
        json_object_object_add(object, "wall_ms", tool_json_token(change->wall_ms));
        json_object_object_add(object, "after", tool_json_token(change->after));
        return object;
}
