/* edit.c - decides which keys of a node's ini file a join may change.
 *
 * The file is edited in memory, and the result is loaded as a trial. Only then is it written. So a join never leaves
 * settings that cannot be loaded. Functions that can fail return 0, or -errno with a line for people in "error". */
#include "config/edit.h"

#include <errno.h>
#include <libgen.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/os/file.h"
#include "config/ini_text.h"
#include "config/settings.h"

#define MADE_BY_JOIN "; Made by dlockctl join. dlock.ini(5) has more settings.\n"

struct file {
        enum config_role role;
        char path[CONFIG_PATH_BYTES];
        char *text;           /* owned */
        bool is_hand_written; /* a follower's file that no join has made: its values must stay */
        bool has_changed;
        struct config before; /* the settings before the edit */
};

/* --- one key --- */

enum key_action {
        KEY_KEEP,
        KEY_WRITE,
        KEY_CONFLICT, /* a person has written another value */
};

/* A hand-written value may differ from the wanted one in two cases. "peers" may be a wildcard with the right port, and
 * "join" may name any members. */
static bool may_keep_old_value(const struct file *file, const struct config_key *key, const char *value)
{
        struct address wanted;

        if (strcmp(key->value.name, "peers") == 0 && address_is_any(&file->before.peers))
                return address_parse(value, 0, &wanted) && wanted.port == file->before.peers.port;
        return strcmp(key->value.name, "join") == 0;
}

static enum key_action choose_action(const struct file *file, const struct config_key *key,
                                     const struct ini_place *place, const char *value)
{
        char current[CONFIG_VALUE_BYTES];

        config_key_format(key, &file->before, current);
        const bool is_right = strcmp(current, value) == 0;
        const bool is_node_name = strcmp(key->value.name, "name") == 0;

        /* A value that is right only by default is still written, except for the node's name. */
        if (place->key_line == INI_TEXT_NO_LINE)
                return is_right && is_node_name ? KEY_KEEP : KEY_WRITE;

        if (is_right)
                return KEY_KEEP;
        if (!file->is_hand_written)
                return KEY_WRITE;

        return may_keep_old_value(file, key, value) ? KEY_KEEP : KEY_CONFLICT;
}

static void write_key(struct file *file, const struct ini_place *place, const char *value)
{
        char *text = ini_text_set(file->text, place, value);

        free(file->text);
        file->text = text;
        file->has_changed = true;
}

/* Does nothing if the value is NULL, or if the node's role has no such key. */
static int set_key(struct file *file, const char *section, const char *name, const char *value, char error[ERROR_BYTES])
{
        const struct config_key *key = config_key_find(file->role, section, name);

        if (!key || !value)
                return 0;

        const struct ini_place place = ini_text_find(file->text, key->value.section, key->value.name);

        switch (choose_action(file, key, &place, value)) {
        case KEY_KEEP:
                break;
        case KEY_WRITE:
                write_key(file, &place, value);
                break;
        case KEY_CONFLICT:
                (void)snprintf(error, ERROR_BYTES,
                               "%.200s has other settings: expected %s = %.100s; correct it, or move it away",
                               file->path, name, value);
                return -EINVAL;
        }

        return 0;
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
        return file_may_exist(path);
}

/* A missing or empty file begins with the mark MADE_BY_JOIN. */
static int read_text(struct file *file, char error[ERROR_BYTES])
{
        size_t size = 0;
        int r;
        _cleanup_fclose_ FILE *stream = ini_open(file->path, &r, error);

        if (!stream && r != -ENOENT)
                return r;

        /* The text has no NUL, so this reads all of it. */
        const bool has_text = stream && getdelim(&file->text, &size, '\0', stream) > 0;

        /* The edited text replaces the file, which would lose all that was not read. */
        if (stream && ferror(stream)) {
                /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): the caller frees the text */
                (void)snprintf(error, ERROR_BYTES, "cannot read %.300s: %s", file->path, strerror(errno));
                return -EIO;
        }
        if (has_text) {
                const bool has_mark = strncmp(file->text, MADE_BY_JOIN, strlen(MADE_BY_JOIN)) == 0;

                file->is_hand_written = file->role == CONFIG_FOLLOWER && !has_mark;
                return 0;
        }
        free(file->text);
        file->text = strdup(MADE_BY_JOIN);
        if (!file->text)
                abort();
        return 0;
}

/* Fills a zeroed file. The caller frees file->text, also after an error. */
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
        if (r < 0)
                return r;

        return config_settings_try(edit->directory, edit->number, file->path, file->text, &config, error);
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
