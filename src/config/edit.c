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
        bool is_foreign, has_changed;
        struct config config; /* as it was */
};

/* --- one key --- */

/* Lines, counted from 1. 0: there is none. */
struct place {
        const struct config_key *key;
        unsigned first;      /* the first key of its section */
        unsigned line, next; /* the key itself, and the key after it */
};

static bool take_section(_unused_ void *user, _unused_ const char *section, _unused_ char problem[READER_ERROR_BYTES])
{
        return true;
}

static bool take_value(void *user, unsigned line, const char *section, const char *name, _unused_ const char *value,
                       _unused_ char problem[READER_ERROR_BYTES])
{
        struct place *place = user;

        if (place->line != 0 && place->next == 0)
                place->next = line;
        if (strcasecmp(section, place->key->value.section) != 0)
                return true;
        if (place->first == 0)
                place->first = line;
        if (strcasecmp(name, place->key->value.name) == 0)
                place->line = line;
        return true;
}

static struct place find_key(char *text, const struct config_key *key)
{
        _cleanup_fclose_ FILE *stream = fmemopen(text, strlen(text), "r");
        struct place place = { .key = key };
        char error[READER_ERROR_BYTES];

        if (stream)
                (void)ini_read(stream, "", &(struct reader_target){ take_section, take_value, &place }, error);
        return place;
}

/* True if this line between two keys is not empty, a comment or a section. */
static bool is_item(const char *line)
{
        line += strspn(line, " \t");
        return *line == '[' ? line[strcspn(line, ":]")] == ':' : !strchr(";#\r\n", *line);
}

static void write_value(struct file *file, const struct place *place, const char *value)
{
        unsigned at = place->line != 0 ? place->line : place->first, number = 1;
        const char *line = file->text;
        char *text = NULL;
        size_t size;
        FILE *out = open_memstream(&text, &size);

        if (!out)
                abort();
        for (size_t length; *line; line += length, number++) {
                bool is_old = place->line != 0 && number >= place->line && (place->next == 0 || number < place->next);

                length = strcspn(line, "\r\n");
                length += strncmp(line + length, "\r\n", 2) == 0 ? 2 : line[length] != 0;
                if (number == at)
                        (void)fprintf(out, "%s = %s\n", place->key->value.name, value);
                if (!is_old || !is_item(line))
                        (void)fwrite(line, 1, length, out);
        }
        if (at == 0)
                (void)fprintf(out, "\n[%s]\n%s = %s\n", place->key->value.section, place->key->value.name, value);
        if (fclose(out) != 0)
                abort();
        free(file->text);
        file->text = text;
        file->has_changed = true;
}

/* Any member will do in join, and a node that listens on all addresses is reached at the wanted one. */
static bool is_acceptable(const struct file *file, const struct config_key *key, const char *value)
{
        struct address wanted;

        if (strcmp(key->value.name, "peers") == 0 && address_is_any(&file->config.peers))
                return address_parse(value, 0, &wanted) && wanted.port == file->config.peers.port;
        return strcmp(key->value.name, "join") == 0;
}

static int set_key(struct file *file, const char *section, const char *name, const char *value, char error[ERROR_BYTES])
{
        const struct config_key *key = config_key_find(file->role, section, name);
        char now[CONFIG_VALUE_BYTES];
        struct place place;

        if (!key || !value)
                return 0;
        place = find_key(file->text, key);
        config_key_format(key, &file->config, now);
        if (strcmp(now, value) == 0 && (place.line != 0 || strcmp(name, "name") == 0))
                return 0;
        if (place.line == 0 || !file->is_foreign) {
                write_value(file, &place, value);
                return 0;
        }
        if (is_acceptable(file, key, value))
                return 0;
        (void)snprintf(error, ERROR_BYTES,
                       "%.200s has other settings: expected %s = %.100s; correct it, or move it away", file->path, name,
                       value);
        return -EINVAL;
}

/* --- the file --- */

static void name_file(const struct edit *edit, char path[CONFIG_PATH_BYTES])
{
        if (edit->number == 0)
                (void)snprintf(path, CONFIG_PATH_BYTES, "%s/leader.ini", edit->directory);
        else
                (void)snprintf(path, CONFIG_PATH_BYTES, "%s/follower-%u.ini", edit->directory, edit->number);
}

bool edit_has_file(const struct edit *edit)
{
        char path[CONFIG_PATH_BYTES];

        name_file(edit, path);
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
                file->is_foreign =
                        file->role == CONFIG_FOLLOWER && strncmp(file->text, MADE_BY_JOIN, strlen(MADE_BY_JOIN)) != 0;
                return 0;
        }
        free(file->text);
        file->text = strdup(MADE_BY_JOIN);
        if (!file->text)
                abort();
        return 0;
}

static int prepare_file(const struct edit *edit, struct file *file, char error[ERROR_BYTES])
{
        const char *const wanted[][3] = {
                { "listen", "peers", edit->peers },
                { "cluster", "join", edit->join },
                { "node", "name", edit->name },
                { "node", "witness", edit->witness },
        };
        struct config config;
        int r;

        file->role = edit->number == 0 ? CONFIG_LEADER : CONFIG_FOLLOWER;
        name_file(edit, file->path);
        r = config_load(edit->directory, file->role, edit->number, &file->config, error);
        if (r == 0)
                r = read_text(file, error);
        for (size_t i = 0; i < ARRAY_SIZE(wanted) && r == 0; i++)
                r = set_key(file, wanted[i][0], wanted[i][1], wanted[i][2], error);
        return r < 0 ? r : config_settings_try(edit->directory, edit->number, file->path, file->text, &config, error);
}

int edit_check(const struct edit *edit, char error[ERROR_BYTES])
{
        struct file file = { .text = NULL };
        int r = prepare_file(edit, &file, error);

        free(file.text);
        return r;
}

/* A link stays a link. */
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
        int r = prepare_file(edit, &file, error);

        if (r == 0 && file.has_changed)
                r = write_text(&file, error);
        free(file.text);
        return r;
}
