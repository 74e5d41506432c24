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

int joined_write(const char *directory, const struct digest *code, unsigned number,
                 const struct with_code_answer *answer)
{
        char lines[8 * JOINED_LINE_BYTES], hex[DIGEST_TEXT_BYTES], cluster[ID128_TEXT_BYTES],
                local[LIMIT_ADDRESS_BYTES + 16];
        struct node_message reply = answer->reply;

        reply.configuration = answer->members.data;
        reply.configuration_size = answer->members.size;
        const int r = joined_write_members(directory, &reply);
        const int size = snprintf(lines, sizeof(lines),
                                  "code=%s\nname=%s\nnumber=%u\nrole=%s\naddress=%s\nmember=%s\njoin=%s\ncluster=%s\n",
                                  digest_format(code, hex), answer->reply.name, number, joined_role(&answer->reply),
                                  joined_address(answer, number, local), answer->member, answer->join,
                                  id128_format(answer->reply.cluster, cluster));
        return r == 0 ? file_replace(directory, "joined", lines, (size_t)size, 0600) : r;
}

bool joined_get(const char *directory, const char *key, char value[JOINED_LINE_BYTES])
{
        _cleanup_fclose_ FILE *file = file_open_untrusted(PATH_IN(directory, "joined"));
        char line[JOINED_LINE_BYTES];
        size_t size = strlen(key);

        while (file && fgets(line, sizeof(line), file))
                if (strncmp(line, key, size) == 0 && line[size] == '=') {
                        (void)snprintf(value, JOINED_LINE_BYTES, "%.*s", (int)strcspn(line + size + 1, "\r\n"),
                                       line + size + 1);
                        return true;
                }
        return false;
}

bool joined_read(const char *directory, const struct digest *code, unsigned *ret_number)
{
        char value[JOINED_LINE_BYTES], hex[DIGEST_TEXT_BYTES];
        uint64_t number;

        if (!joined_get(directory, "code", value) || strcmp(value, digest_format(code, hex)) != 0 ||
            !joined_get(directory, "number", value) || !parse_u64(value, &number) || number > CONFIG_INSTANCE_MAX)
                return false;
        *ret_number = (unsigned)number;
        return true;
}

bool joined_beside(const char *directory, char ret_found[JOINED_DIRECTORY_BYTES])
{
        const char *end = strrchr(directory, '/');
        char pattern[CONFIG_PATH_BYTES];
        glob_t found = { 0 };
        bool is_there = false;

        (void)snprintf(pattern, sizeof(pattern), "%.*s/*/joined", end ? (int)(end - directory) : 0, directory);
        if (end)
                (void)glob(pattern, 0, NULL, &found);
        for (size_t i = 0; i < found.gl_pathc && !is_there; i++) {
                const char *path = found.gl_pathv[i];

                (void)snprintf(ret_found, JOINED_DIRECTORY_BYTES, "%.*s", (int)(strlen(path) - strlen("/joined")),
                               path);
                /* When "dlockctl leave" or a similar command retires a node, it renames the node's state directory. The
                 * new name contains ".before-", as in ".before-leave". Skip these directories. */
                is_there = !strstr(path + (end - directory), ".before-");
        }
        globfree(&found);
        return is_there;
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

        if (!file || fread(ret_voucher, sizeof(*ret_voucher), 1, file) != 1 ||
            fread(index, sizeof(index), 1, file) != 1)
                return false;
        *ret_index = bytes_load_u64(index);
        size_t size = fread(bytes_reserve(ret_body, LIMIT_ENTRY_BYTES), 1, LIMIT_ENTRY_BYTES, file);
        ret_body->size += size;
        return size > 0;
}
