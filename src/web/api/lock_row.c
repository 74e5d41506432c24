#include "web/api/lock_row.h"

#include "format/client_id.h"
#include "format/principal.h"
#include "report/services.h"

struct json_object *lock_row_explain(struct json_object *object, const struct dlock_row *row)
{
        uint32_t uid;
        const char *holder = client_id_parse_holder(row->owner, &uid), *host = row->host_verified ? row->host : "";

        if (!principal_is_remote(row->user))
                JSON_ADD(object, { "by", tool_json_user(row->user, host) });
        if (holder)
                JSON_ADD(object, { "for", tool_json_user(principal_of_uid(uid).text, host) },
                         JSON_TEXT("holder", holder));
        return JSON_ADD(object, JSON_BOOL("of_service", services_looks_like_hold(row)),
                        JSON_BOOL("owner_generated", client_id_is_generated(row->owner)));
}
