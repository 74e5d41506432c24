#include "web/api/lock_info.h"

#include <string.h>
#include <time.h>

#include "base/name.h"
#include "base/phrase.h"
#include "report/json.h"
#include "web/http/body.h"

/* The fields in the note, by importance. Created is the time of the grant, and Path is the name of the state. */
static const char *const fields[] = { "ID", "Who", "Operation", "Version", "Info" };

static const char *text_of(struct json_object *info, const char *field)
{
        struct json_object *value = json_object_object_get(info, field);
        const char *text = json_object_is_type(value, json_type_string) ? json_object_get_string(value) : "";

        return name_is_clean_utf8(text, strlen(text)) ? text : "";
}

bool lock_info_write(const char *body, char note[DLOCK_NOTE_MAX + 1])
{
        _cleanup_json_ struct json_object *info = json_tokener_parse(body), *kept = json_object_new_object();

        for (size_t i = 0; i < ARRAY_SIZE(fields); i++) {
                const char *value = text_of(info, fields[i]), *text;

                if (!*value)
                        continue;
                json_object_object_add(kept, fields[i], json_object_new_string(value));
                text = json_object_to_json_string_ext(kept, JSON_C_TO_STRING_PLAIN | JSON_C_TO_STRING_NOSLASHESCAPE);
                if (strlen(text) <= DLOCK_NOTE_MAX)
                        (void)strcpy(note, text);
                else
                        json_object_object_del(kept, fields[i]);
        }
        return *text_of(kept, "ID");
}

bool lock_info_is_same(const char *note, const char *other)
{
        _cleanup_json_ struct json_object *a = json_tokener_parse(note), *b = json_tokener_parse(other);

        return *text_of(a, "ID") && strcmp(text_of(a, "ID"), text_of(b, "ID")) == 0;
}

struct json_object *lock_info_read(const struct dlock_row *row, const char *state)
{
        _cleanup_json_ struct json_object *note = json_tokener_parse(row->note);
        struct json_object *info = json_object_new_object();
        time_t since = (time_t)(row->since_wall_ms / 1000);
        char created[32];
        struct tm fields_of_time;
        PHRASE_SCOPE;

        for (size_t i = 0; i < ARRAY_SIZE(fields); i++)
                json_object_object_add(info, fields[i], json_object_new_string(text_of(note, fields[i])));
        if (!*text_of(info, "ID"))
                JSON_ADD(info, JSON_STRING("ID", phrase("%llu", (unsigned long long)row->token)));
        if (!*text_of(info, "Who"))
                JSON_ADD(info, JSON_STRING("Who", row->owner));
        (void)strftime(created, sizeof(created), "%Y-%m-%dT%H:%M:%SZ", gmtime_r(&since, &fields_of_time));
        return JSON_ADD(info, JSON_STRING("Created", created), JSON_STRING("Path", state));
}
