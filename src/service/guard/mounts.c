#include "mounts.h"

#include <sys/sysmacros.h>

#include "service/block_device.h"

/* In the line of a btrfs, this comes before the path of the disk. */
#define BTRFS_TYPE " - btrfs "
#define ESCAPE_BYTES 4 /* a backslash and three digits */

static FILE *open_mountinfo(pid_t pid)
{
        return fopen(phrase("/proc/%d/mountinfo", pid), "re");
}

/* Returns the field of mountinfo that begins at "text". The kernel writes a space, a backslash and some other bytes as
 * three octal digits, such as "\040". */
static const char *decode_field(const char *text)
{
        char *field = phrase("%.*s", (int)strcspn(text, " "), text);

        for (char *escape = strchr(field, '\\'); escape; escape = strchr(escape + 1, '\\')) {
                if (strlen(escape) < ESCAPE_BYTES)
                        break;

                const char *rest = escape + ESCAPE_BYTES;

                *escape = (char)strtol(phrase("%.3s", escape + 1), NULL, 8);
                memmove(escape + 1, rest, strlen(rest) + 1);
        }
        return field;
}

static bool is_number(const char *field, dev_t number)
{
        return strcmp(field, phrase("%u:%u", major(number), minor(number))) == 0;
}

struct id_list mounts_list(pid_t pid, dev_t number)
{
        _cleanup_fclose_ FILE *file = open_mountinfo(pid);
        struct id_list ids = { 0 };
        char id[16], field[32];

        if (!file)
                return ids;
        while (fscanf(file, "%15s %*s %31s %*[^\n]", id, field) == 2)
                if (is_number(field, number))
                        id_list_add(&ids, id);
        return ids;
}

/* If this line is about a btrfs on the disk, the search takes its number. */
static void learn_btrfs_number(struct mount_search *search, const char *line, const char *number)
{
        const char *type = strstr(line, BTRFS_TYPE);

        if (!type || id_list_has(search->seen_btrfs, number))
                return;
        id_list_add(&search->seen_btrfs, number);
        if (disk_is_same(search->device, decode_field(type + strlen(BTRFS_TYPE))))
                search->number = makedev(0, (unsigned)strtoul(number + strlen("0:"), NULL, 10));
}

/* The number and the ids must come from one read of mountinfo. Between two reads, a btrfs could be unmounted, and an
 * unrelated mount could get its number. */
struct id_list mounts_search(pid_t pid, struct mount_search *search)
{
        _cleanup_fclose_ FILE *file = open_mountinfo(pid);
        _cleanup_free_ char *line = NULL;
        size_t size = 0;
        struct id_list ids = { 0 };
        char id[16], number[32];

        if (!file)
                return ids;
        while (getline(&line, &size, file) > 0) {
                if (sscanf(line, "%15s %*s %31s", id, number) != 2)
                        continue;
                learn_btrfs_number(search, line, number);
                if (is_number(number, search->number))
                        id_list_add(&ids, id);
        }
        /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): it does not see that _cleanup_free_ frees the line */
        return ids;
}

/* Reads the whole file, and adds each new mount whose parent is in one of the lists. Returns true if there was one. */
static bool add_children(FILE *file, struct id_list tops, struct id_list *below)
{
        char id[16], parent[16];
        bool has_added = false;

        if (fseek(file, 0, SEEK_SET) != 0)
                return false;
        while (fscanf(file, "%15s %15s %*[^\n]", id, parent) == 2) {
                const bool is_child = id_list_has(tops, parent) || id_list_has(*below, parent);

                if (is_child && !id_list_has(tops, id) && !id_list_has(*below, id)) {
                        id_list_add(below, id);
                        has_added = true;
                }
        }
        return has_added;
}

struct id_list mounts_list_below(pid_t pid, struct id_list tops)
{
        _cleanup_fclose_ FILE *file = open_mountinfo(pid);
        struct id_list below = { 0 };

        if (!file || id_list_is_empty(tops))
                return below;
        /* A mount can be listed before its parent, so the search is repeated until it finds no more. */
        while (add_children(file, tops, &below)) {
        }
        return below;
}
