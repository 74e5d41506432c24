/* check_file.c - writes and reads the command of a service's check. */
#include "check_file.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/os/file.h"
#include "base/text.h"
#include "service.h"
#include "dlockctl/syntax/quotes.h"

#define FILE_HEAD SERVICE_HEAD "CHECK="
/* The line of the drop-in up to 1.11.0. */
#define PUBLIC_SETTING "\nEnvironment=\"CHECK="

static const char *directory_of(const char *path)
{
        return dirname(phrase("%s", path));
}

const char *check_file_path(const struct setup *setup)
{
        return phrase("%s/dlock.check", directory_of(drop_in_path(setup->units[PART_CHECK])));
}

const char *check_file_compose_line(const char *path)
{
        char *pattern = "";

        /* systemd takes the path as a pattern of glob(7), and the name of a unit may have a backslash. */
        for (const char *letter = path; *letter != '\0'; letter++)
                phrase_add(&pattern, "%s%c", *letter == '\\' ? "\\" : "", *letter);
        return phrase("EnvironmentFile=%s\n", pattern);
}

static bool names_file(const struct setup *setup, const char *drop_in)
{
        return strstr(drop_in, phrase("\n%s", check_file_compose_line(check_file_path(setup)))) != nullptr;
}

bool check_file_is_set_in(const struct setup *setup, const char *drop_in)
{
        return names_file(setup, drop_in) || strstr(drop_in, PUBLIC_SETTING);
}

/* --- the private file --- */

static const char *compose(const char *command)
{
        return phrase(FILE_HEAD "%s\n", quotes_enclose(command));
}

static const char *read_private_command(const struct setup *setup)
{
        const char *path = check_file_path(setup);
        const char *advice = "as root, repeat the \"dlockctl service add\" with its --check";
        _cleanup_free_ char *text = nullptr;
        const int r = file_read_text(path, &text);

        if (r < 0)
                tool_die(EXIT_USAGE, "cannot read %s: %s; %s", path, strerror(-r), advice);

        /* Cut off the end of the last line, which would become a part of the word. */
        const char *value = text_after(text, FILE_HEAD) ?: "\n";
        const char *quoted = phrase("%.*s", (int)strlen(value) - 1, value);
        const char *command = quotes_take_word(&quoted);

        if (strcmp(compose(command), text) != 0)
                tool_die(EXIT_USAGE, "%s is not as dlock has written it: %s", path, advice);
        return command;
}

bool check_file_has_command(const struct setup *setup, const char *command)
{
        const char *path = check_file_path(setup);

        return command[0] == '\0' ? !file_may_exist(path) : file_has_text(path, compose(command));
}

int check_file_write(const char *path, const char *command)
{
        const char *directory = directory_of(path);
        const char *text = compose(command);
        int r = file_make_directory(directory, 0755);

        /* file_replace() keeps the mode of an existing file. */
        if (r == 0 && chmod(path, 0600) < 0 && errno != ENOENT)
                r = -errno;
        if (r == 0)
                r = file_replace(directory, strrchr(path, '/') + 1, text, strlen(text), 0600);
        return r < 0 ? tool_fail(EXIT_USAGE, "cannot write %s: %s", path, strerror(-r)) : EXIT_YES;
}

int check_file_delete(const struct setup *setup)
{
        const char *path = check_file_path(setup);

        if (unlink(path) < 0 && errno != ENOENT)
                return tool_fail(EXIT_USAGE, "cannot delete %s: %s", path, strerror(errno));
        /* This fails while the directory has a drop-in. */
        (void)rmdir(directory_of(path));
        return EXIT_YES;
}

/* --- the drop-in up to 1.11.0 --- */

/* Returns the command in the line that begins with PUBLIC_SETTING. Returns nullptr if a person has added something that
 * dlock never wrote there, such as a specifier of systemd, or a second variable. */
static const char *parse_public_command(const char *line)
{
        static const struct {
                const char *written;
                char letter;
        } escapes[] = { { "\\n", '\n' }, { "\\t", '\t' }, { "\\\\", '\\' }, { "\\\"", '"' }, { "%%", '%' } };
        const char *rest = line + strlen(PUBLIC_SETTING);
        char *command = "";

        while (!text_after(rest, "\"\n")) {
                size_t i = 0;

                while (i < ARRAY_SIZE(escapes) && !text_after(rest, escapes[i].written))
                        i++;
                if (i < ARRAY_SIZE(escapes)) {
                        phrase_add(&command, "%c", escapes[i].letter);
                        rest += strlen(escapes[i].written);
                } else if (*rest == '\0' || strchr("\n\\\"%", *rest)) {
                        return nullptr;
                } else {
                        phrase_add(&command, "%c", *rest++);
                }
        }
        return strstr(rest, PUBLIC_SETTING) ? nullptr : command;
}

static const char *describe_edit(const struct setup *setup)
{
        return phrase(
                "the check in %s has been edited, and every user can read it: "
                "repeat the \"dlockctl service add\" with its --check",
                drop_in_path(setup->units[PART_CHECK]));
}

const char *check_file_read_command(const struct setup *setup)
{
        const char *drop_in = drop_in_read(setup->units[PART_CHECK]);
        const char *line = strstr(drop_in, PUBLIC_SETTING);

        if (names_file(setup, drop_in))
                return read_private_command(setup);

        const char *command = line ? parse_public_command(line) : "";

        if (!command)
                tool_die(EXIT_USAGE, "%s", describe_edit(setup));
        return command;
}

/* The age of the drop-in says when --prefer was set. If it began anew, this host would take back a service that a
 * person has moved away (prefer.c). */
static void rewrite_and_keep_age(const char *unit, const char *text)
{
        const char *path = drop_in_path(unit);
        struct stat before;

        if (stat(path, &before) < 0)
                service_die(EXIT_USAGE, "cannot read %s: %s", path, strerror(errno));
        service_require(drop_in_write(unit, text));
        (void)utimensat(AT_FDCWD, path, (const struct timespec[]){ before.st_atim, before.st_mtim }, 0);
}

void check_file_upgrade(const struct setup *setup)
{
        const char *path = check_file_path(setup);
        const char *drop_in = drop_in_read(setup->units[PART_CHECK]);
        const char *line = strstr(drop_in, PUBLIC_SETTING);

        if (names_file(setup, drop_in)) {
                if (!file_may_exist(path))
                        tool_die(EXIT_USAGE, "%s is missing: repeat the \"dlockctl service add\" with its --check",
                                 path);
                return;
        }
        if (!line)
                return;

        const char *command = parse_public_command(line);

        if (!command) {
                tool_warn("%s", describe_edit(setup));
                return;
        }
        service_require(check_file_write(path, command));
        rewrite_and_keep_age(setup->units[PART_CHECK],
                             phrase("%.*s\n%s%s", (int)(line - drop_in), drop_in, check_file_compose_line(path),
                                    strchr(line + 1, '\n') + 1));
}
