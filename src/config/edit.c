/* edit.c - changes single keys in the text of an ini file, and keeps all other lines. See edit.h. */
#include "config/edit.h"

#include <errno.h>
#include <libgen.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/os/file.h"
#include "config/settings.h"

#define MADE_BY_JOIN "; Made by dlockctl join. dlock.ini(5) has more settings.\n"

struct file {
        enum config_role role;
        char path[CONFIG_PATH_BYTES];
        char *text;
        bool is_hand_written; /* a follower's file that no join has made: its values must stay */
        bool has_changed;
        struct config before; /* the settings before the edit */
};

/* --- one key --- */

/* Where a key is in the file. Lines are counted from 1, and 0 means that there is no such line. */
struct place {
        const struct config_key *key;
        unsigned key_line, next_key_line;
        unsigned section_line; /* the line of the first key in the key's section */
};

static bool ignore_section(_unused_ void *user, _unused_ const char *section, _unused_ char problem[READER_ERROR_BYTES])
{
        return true;
}

static bool note_key_line(void *user, unsigned line, const char *section, const char *name, _unused_ const char *value,
                          _unused_ char problem[READER_ERROR_BYTES])
{
        struct place *place = user;

        if (place->key_line != 0 && place->next_key_line == 0)
                place->next_key_line = line;
        if (strcasecmp(section, place->key->value.section) != 0)
                return true;
        if (place->section_line == 0)
                place->section_line = line;
        if (strcasecmp(name, place->key->value.name) == 0)
                place->key_line = line;
        return true;
}

static struct place find_key(char *text, const struct config_key *key)
{
        _cleanup_fclose_ FILE *stream = fmemopen(text, strlen(text), "r");
        struct place place = { .key = key };
        char error[READER_ERROR_BYTES];

        if (stream)
                (void)ini_read(stream, "", &(struct reader_target){ ignore_section, note_key_line, &place }, error);
        return place;
}

/* False for an empty line, a comment and the heading of a section. An IPv6 address begins with "[" like a heading, but
 * has a colon before its "]". */
static bool has_value(const char *line)
{
        line += strspn(line, " \t");
        return *line == '[' ? line[strcspn(line, ":]")] == ':' : !strchr(";#\r\n", *line);
}

static size_t length_with_newline(const char *line)
{
        size_t length = strcspn(line, "\r\n");

        if (strncmp(line + length, "\r\n", 2) == 0)
                return length + 2;
        return line[length] ? length + 1 : length;
}

/* The old value may continue over several lines, up to the next key. A new key goes to the top of its section, and a
 * new section to the end of the file. */
static void replace_value(struct file *file, const struct place *place, const char *value)
{
        unsigned insert_at = place->key_line != 0 ? place->key_line : place->section_line, number = 1;
        char *text = NULL;
        size_t size;
        FILE *out = open_memstream(&text, &size);

        if (!out)
                abort();
        for (const char *line = file->text; *line; line += length_with_newline(line), number++) {
                bool is_in_old_value = place->key_line != 0 && number >= place->key_line &&
                                       (place->next_key_line == 0 || number < place->next_key_line);

                if (number == insert_at)
                        (void)fprintf(out, "%s = %s\n", place->key->value.name, value);
                if (!is_in_old_value || !has_value(line))
                        (void)fwrite(line, 1, length_with_newline(line), out);
        }
        if (insert_at == 0)
                (void)fprintf(out, "\n[%s]\n%s = %s\n", place->key->value.section, place->key->value.name, value);
        if (fclose(out) != 0)
                abort();
        free(file->text);
        file->text = text;
        file->has_changed = true;
}

/* A hand-written value may differ from the wanted one in two cases. "peers" may be a wildcard with the right port, and
 * "join" may name any members. */
static bool may_keep_old_value(const struct file *file, const struct config_key *key, const char *value)
{
        struct address wanted;

        if (strcmp(key->value.name, "peers") == 0 && address_is_any(&file->before.peers))
                return address_parse(value, 0, &wanted) && wanted.port == file->before.peers.port;
        return strcmp(key->value.name, "join") == 0;
}

static int set_key(struct file *file, const char *section, const char *name, const char *value, char error[ERROR_BYTES])
{
        const struct config_key *key = config_key_find(file->role, section, name);
        char current[CONFIG_VALUE_BYTES];
        struct place place;

        if (!key || !value)
                return 0;
        place = find_key(file->text, key);
        config_key_format(key, &file->before, current);
        /* A value that is right only by default is still written, except for the node's name. */
        if (strcmp(current, value) == 0 && (place.key_line != 0 || strcmp(name, "name") == 0))
                return 0;
        if (place.key_line == 0 || !file->is_hand_written) {
                replace_value(file, &place, value);
                return 0;
        }
        if (may_keep_old_value(file, key, value))
                return 0;
        (void)snprintf(error, ERROR_BYTES,
                       "%.200s has other settings: expected %s = %.100s; correct it, or move it away", file->path, name,
                       value);
        return -EINVAL;
}

/* --- the file --- */

static void format_path(const struct edit *edit, char path[CONFIG_PATH_BYTES])
{
        if (edit->number == 0)
                (void)snprintf(path, CONFIG_PATH_BYTES, "%s/leader.ini", edit->directory);
        else
                (void)snprintf(path, CONFIG_PATH_BYTES, "%s/follower-%u.ini", edit->directory, edit->number);
}

bool edit_has_file(const struct edit *edit)
{
        char path[CONFIG_PATH_BYTES];

        format_path(edit, path);
        return access(path, F_OK) == 0;
}

static int read_text(struct file *file, char error[ERROR_BYTES])
{
        size_t size = 0;
        int r;
        _cleanup_fclose_ FILE *stream = ini_open(file->path, &r, error);

        if (!stream && r != -ENOENT)
                return r;
        if (stream && getdelim(&file->text, &size, 0, stream) > 0) {
                file->is_hand_written =
                        file->role == CONFIG_FOLLOWER && strncmp(file->text, MADE_BY_JOIN, strlen(MADE_BY_JOIN)) != 0;
                return 0;
        }
        free(file->text);
        file->text = strdup(MADE_BY_JOIN);
        if (!file->text)
                abort();
        return 0;
}

static int edit_in_memory(const struct edit *edit, struct file *file, char error[ERROR_BYTES])
{
        const struct {
                const char *section, *name, *value;
        } wanted[] = {
                { "listen", "peers", edit->peers },
                { "cluster", "join", edit->join },
                { "node", "name", edit->name },
                { "node", "witness", edit->witness },
        };
        struct config config;
        int r;

        file->role = edit->number == 0 ? CONFIG_LEADER : CONFIG_FOLLOWER;
        format_path(edit, file->path);
        r = config_load(edit->directory, file->role, edit->number, &file->before, error);
        if (r == 0)
                r = read_text(file, error);
        for (size_t i = 0; i < ARRAY_SIZE(wanted) && r == 0; i++)
                r = set_key(file, wanted[i].section, wanted[i].name, wanted[i].value, error);
        return r < 0 ? r : config_settings_try(edit->directory, edit->number, file->path, file->text, &config, error);
}

int edit_check(const struct edit *edit, char error[ERROR_BYTES])
{
        struct file file = { .text = NULL };
        int r = edit_in_memory(edit, &file, error);

        free(file.text);
        return r;
}

/* If the path is a symbolic link, the file behind it is replaced, so that the link stays. */
static int write_text(const struct file *file, char error[ERROR_BYTES])
{
        _cleanup_free_ char *target = realpath(file->path, NULL);
        char directory[CONFIG_PATH_BYTES];
        const char *path = target ? target : file->path;
        int r;

        (void)snprintf(directory, sizeof(directory), "%s", path);
        r = file_replace(dirname(directory), strrchr(path, '/') + 1, file->text, strlen(file->text), 0644);
        if (r < 0)
                (void)snprintf(error, ERROR_BYTES, "cannot write %.300s: %s", file->path, strerror(-r));
        return r;
}

int edit_write(const struct edit *edit, char error[ERROR_BYTES])
{
        struct file file = { .text = NULL };
        int r = edit_in_memory(edit, &file, error);

        if (r == 0 && file.has_changed)
                r = write_text(&file, error);
        free(file.text);
        return r;
}
