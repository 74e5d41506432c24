/* joined.c - writes and reads the files "joined" and "members". joined.h describes them. */
#include "dlockd/join/joined.h"

#include <errno.h>
#include <glob.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/os/file.h"
#include "base/path.h"
#include "base/text.h"
#include "config/settings.h"
#include "format/line.h"

const char *joined_role(const struct node_message *reply)
{
        if (reply->guest)
                return "guest";
        return reply->witness ? "witness" : "voter";
}

int joined_write_members(const char *directory, const struct node_message *reply)
{
        _cleanup_(bytes_done) struct bytes members = { 0 };

        /* The file has the voucher, then the log index of the configuration, and then the encoded configuration. */
        bytes_put(&members, reply->voucher.bytes, sizeof(reply->voucher.bytes));
        bytes_put_u64(&members, reply->configuration_index);
        bytes_put(&members, reply->configuration, reply->configuration_size);
        return file_replace(directory, "members", members.data, members.size, 0600);
}

const char *joined_address(const struct with_code_answer *answer, unsigned number, char text[LIMIT_ADDRESS_BYTES + 16])
{
        /* If the answer has no address, the node listens only on loopback. Several nodes can run on one host, so each
         * has its own default address: 127.0.0.1 for dlock-leader, and 127.77.0.N for follower N. */
        if (answer->address[0])
                memcpy(text, answer->address, sizeof(answer->address));
        else if (number == 0)
                (void)snprintf(text, sizeof(answer->address), "127.0.0.1:%d", INI_PORT_PEERS);
        else
                (void)snprintf(text, sizeof(answer->address), "127.77.0.%u:%d", number, INI_PORT_PEERS);
        return text;
}

static void put_line(struct bytes *lines, const char *key, const char *value)
{
        line_put(lines, key);
        line_put(lines, "=");
        line_put(lines, value);
        line_put(lines, "\n");
}

int joined_write(const char *directory, const struct digest *code, unsigned number,
                 const struct with_code_answer *answer)
{
        char hex[DIGEST_TEXT_BYTES], cluster[ID128_TEXT_BYTES], address[LIMIT_ADDRESS_BYTES + 16];
        _cleanup_(bytes_done) struct bytes lines = {};
        struct node_message reply = answer->reply;

        /* The answer keeps the configuration in a buffer of its own. */
        reply.configuration = answer->members.data;
        reply.configuration_size = answer->members.size;
        const int r = joined_write_members(directory, &reply);
        if (r != 0)
                return r;

        put_line(&lines, "code", digest_format(code, hex));
        put_line(&lines, "name", reply.name);
        line_printf(&lines, "number=%u\n", number);
        put_line(&lines, "role", joined_role(&reply));
        put_line(&lines, "address", joined_address(answer, number, address));
        put_line(&lines, "member", answer->member);
        put_line(&lines, "join", answer->join);
        put_line(&lines, "cluster", id128_format(reply.cluster, cluster));
        return file_replace(directory, "joined", lines.data, lines.size, 0600);
}

bool joined_get(const char *directory, const char *key, char value[JOINED_LINE_BYTES])
{
        _cleanup_fclose_ FILE *file = file_open_untrusted(PATH_IN(directory, "joined"));
        char line[JOINED_LINE_BYTES];

        if (!file)
                return false;
        while (fgets(line, sizeof(line), file)) {
                line[strcspn(line, "\r\n")] = '\0';

                const char *after_key = text_after(line, key);
                if (after_key && after_key[0] == '=') {
                        (void)snprintf(value, JOINED_LINE_BYTES, "%s", after_key + 1);
                        return true;
                }
        }
        return false;
}

bool joined_read(const char *directory, const struct digest *code, unsigned *ret_number)
{
        char value[JOINED_LINE_BYTES], hex[DIGEST_TEXT_BYTES];
        uint64_t number;

        if (!joined_get(directory, "code", value) || strcmp(value, digest_format(code, hex)) != 0)
                return false;
        if (!joined_get(directory, "number", value))
                return false;
        if (!parse_u64(value, &number) || number > CONFIG_INSTANCE_MAX)
                return false;
        *ret_number = (unsigned)number;
        return true;
}

/* When "dlockctl leave" or a similar command retires a node, it renames the node's state directory. The new name
 * contains ".before-", as in ".before-leave". */
static bool is_retired(const char *path_below_parent)
{
        return strstr(path_below_parent, ".before-") != NULL;
}

/* For "/var/lib/dlock/leader", it may find "/var/lib/dlock/follower-1/joined", and then returns its directory. */
bool joined_beside(const char *directory, char ret_found[JOINED_DIRECTORY_BYTES])
{
        const char *last_slash = strrchr(directory, '/');
        _cleanup_(globfree) glob_t files = { 0 };
        char pattern[CONFIG_PATH_BYTES];

        if (!last_slash)
                return false;
        const int parent_size = (int)(last_slash - directory);
        (void)snprintf(pattern, sizeof(pattern), "%.*s/*/joined", parent_size, directory);
        (void)glob(pattern, 0, NULL, &files);

        for (size_t i = 0; i < files.gl_pathc; i++) {
                const char *path = files.gl_pathv[i];
                const int directory_size = (int)(strlen(path) - strlen("/joined"));

                if (is_retired(path + parent_size))
                        continue;
                (void)snprintf(ret_found, JOINED_DIRECTORY_BYTES, "%.*s", directory_size, path);
                return true;
        }
        return false;
}

int joined_print(const char *directory, FILE *file)
{
        _cleanup_fclose_ FILE *lines = file_open_untrusted(PATH_IN(directory, "joined"));
        char line[JOINED_LINE_BYTES];

        if (!lines)
                return -errno;
        while (fgets(line, sizeof(line), lines))
                if (!text_after(line, "code="))
                        (void)fputs(line, file);
        return fflush(file) == 0 ? 0 : -errno;
}

bool joined_members(const char *directory, struct voucher *ret_voucher, uint64_t *ret_index, struct bytes *ret_body)
{
        _cleanup_fclose_ FILE *file = fopen(PATH_IN(directory, "members"), "re");
        uint8_t index[8];

        if (!file)
                return false;
        if (fread(ret_voucher, sizeof(*ret_voucher), 1, file) != 1)
                return false;
        if (fread(index, sizeof(index), 1, file) != 1)
                return false;
        *ret_index = bytes_load_u64(index);
        size_t size = fread(bytes_reserve(ret_body, LIMIT_ENTRY_BYTES), 1, LIMIT_ENTRY_BYTES, file);
        ret_body->size += size;
        return size > 0;
}
