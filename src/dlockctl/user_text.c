#include "user_text.h"

#include <limits.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/id128.h"
#include "base/text.h"

static bool is_this_host(const char *host)
{
        char self[HOST_NAME_MAX + 1] = "";

        return gethostname(self, sizeof(self) - 1) == 0 && strcmp(self, host) == 0;
}

/* The user database can be slow, and successive rows often have the same user. */
static const char *name_of_uid(const char *user)
{
        static char last_user[80], last_name[80];
        const struct passwd *entry;

        if (strcmp(user, last_user) != 0) {
                entry = getpwuid((uid_t)strtoul(user + 4, NULL, 10));
                (void)snprintf(last_user, sizeof(last_user), "%s", user);
                (void)snprintf(last_name, sizeof(last_name), "%s", entry ? entry->pw_name : user);
        }
        return last_name;
}

const char *user_text_host(const char *host, int is_verified, char buffer[USER_TEXT_SIZE])
{
        (void)snprintf(buffer, USER_TEXT_SIZE, "%s%s", host,
                       !*host || is_verified == true ? ""
                       : is_verified                 ? " (removed)"
                                                     : "?");
        return buffer;
}

void user_text_put_host(struct json_object *object, const char *host)
{
        char text[USER_TEXT_SIZE];
        size_t size;

        (void)snprintf(text, sizeof(text), "%s", host);
        size = strlen(text);
        if (size == 0 || text[size - 1] != '?') {
                tool_json_host(object, text, true);
                return;
        }
        text[size - 1] = 0;
        tool_json_host(object, text, false);
}

const char *user_text_format(const char *user, const char *host, char buffer[USER_TEXT_SIZE])
{
        if (strcmp(user, "uid:0") == 0)
                user = "root";
        else if (strncmp(user, "uid:", 4) == 0 && is_this_host(host))
                user = name_of_uid(user);
        (void)snprintf(buffer, USER_TEXT_SIZE, "%s%s%s", user, *host ? "@" : "", host);
        return buffer;
}

static bool has_hex_after(const char *client, const char *prefix)
{
        size_t size = strlen(prefix);

        return strncmp(client, prefix, size) == 0 && strspn(client + size, "0123456789abcdef") >= 8;
}

/* The leader, libdlock, dlock-web and dlock-reboot generate client ids. */
static bool is_generated(const char *client)
{
        struct id128 id;

        return id128_parse(client, &id) || has_hex_after(client, "web-") || has_hex_after(client, "reboot-") ||
               has_hex_after(client, "reboot-node-");
}

/* The id comes last: a client can choose any id, and a column that is cut must keep the user and the host. */
const char *user_text_add_client(char who[USER_TEXT_SIZE], const char *client)
{
        if (isatty(STDOUT_FILENO) && !is_generated(client))
                (void)text_add(who, USER_TEXT_SIZE, "%s%s", *who ? " as " : "", client);
        return who;
}

static bool copy(char place[80], const char *text, size_t size)
{
        if (size >= 80)
                return false;
        (void)memcpy(place, text, size);
        place[size] = 0;
        return true;
}

static bool read_text(const char *text, struct user_text *ret_who)
{
        const char *colon = strstr(text, ": "), *end = colon ? colon : text + strlen(text), *on = strstr(text, " on ");

        if (strncmp(text, "uid:", 4) != 0 && strncmp(text, "tcp", 3) != 0)
                return false;
        if (on && on > end)
                on = NULL; /* it belongs to the note */
        ret_who->note = colon ? colon + 2 : "";
        return copy(ret_who->user, text, (size_t)((on ? on : end) - text)) &&
               copy(ret_who->host, on ? on + 4 : "", on ? (size_t)(end - on - 4) : 0);
}

bool user_text_is_request(const struct dlock_event *event)
{
        return strcmp(event->kind, "preempt") == 0 || strcmp(event->kind, "wait") == 0;
}

bool user_text_read_event(const struct dlock_event *event, struct user_text *ret_who)
{
        return user_text_is_request(event) && read_text(event->detail, ret_who);
}

bool user_text_find(const struct dlock_answer *answer, size_t before, const char *client, struct user_text *ret_who)
{
        while (before-- > 0)
                if (strcmp(answer->events[before].client, client) == 0 &&
                    user_text_read_event(&answer->events[before], ret_who))
                        return true;
        return false;
}
