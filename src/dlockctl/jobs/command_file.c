/* command_file.c - writes the command of a job, and reads it back.
 *
 * systemd removes quotes twice: when it reads the file, and when it splits the value. So "echo $HOME" is stored as:
 *
 *     DLOCK_COMMAND="\"echo\" \"\\\$HOME\""
 */
#include "command_file.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "base/hash.h"
#include "base/os/file.h"
#include "base/text.h"
#include "env_file.h"
#include "exec_words.h"
#include "unit_file.h"
#include "dlockctl/syntax/variables_file.h"
#include "dlockctl/syntax/quotes.h"

/* systemd takes the path for a pattern, and would drop a backslash. No unit has a "+" in its name. */
static const char *format_prefix(const char *job_name)
{
        char *prefix = phrase("%s", job_unit_path(job_name, "service"));

        *strrchr(prefix, '.') = '\0';
        for (char *at = prefix; *at != '\0'; at++)
                if (*at == '\\')
                        *at = '+';
        return phrase("%s" COMMAND_FILE_MARK, prefix);
}

/* The user has a hash of its own, because the author of a table could make up a command with any hash. */
const char *command_file_path(const struct job_setup *setup)
{
        return phrase("%s%08" PRIx32 "-%08" PRIx32, format_prefix(setup->name), (uint32_t)hash_text(0, setup->user),
                      (uint32_t)hash_text(0, setup->exec_words));
}

const char *command_file_compose(const struct job_setup *setup)
{
        const char *header = setup->is_applied ? UNIT_FILE_APPLY_HEADER : UNIT_FILE_ADD_HEADER;
        char *value = "";

        for (const char *words = setup->exec_words; *words != '\0';)
                phrase_join(&value, " ", quotes_enclose(exec_words_take(&words)));

        if (variables_file_is_utf8(value))
                return phrase("%s" JOB_UNIT_COMMAND "=%s\n", header, quotes_enclose(value));
        /* The empty variable keeps systemd from logging that it is not set. */
        return phrase("%s" JOB_UNIT_ESCAPED_COMMAND "=%s\n" JOB_UNIT_COMMAND "=\n", header,
                      quotes_enclose(setup->exec_words));
}

void command_file_write(const struct job_setup *setup)
{
        PHRASE_SCOPE;

        unit_file_write(command_file_path(setup), command_file_compose(setup), /* is_private= */ true);
}

glob_t command_file_list(void)
{
        glob_t found = { 0 };

        (void)glob(SERVICES_UNITS "/" JOB_UNIT_PREFIX "*" COMMAND_FILE_MARK "*", 0, NULL, &found);
        return found;
}

void command_file_delete_others(const glob_t *files, const char *job_name, const char *kept)
{
        const char *prefix = format_prefix(job_name);

        for (size_t i = 0; i < files->gl_pathc; i++)
                if (text_after(files->gl_pathv[i], prefix) && strcmp(files->gl_pathv[i], kept) != 0)
                        unit_file_write(files->gl_pathv[i], /* text= */ NULL, /* is_private= */ false);
}

/* Returns the value of the assignment that follows the header, or NULL if that sets another variable. */
static const char *find_value(const char *text, const char *name)
{
        const char *start = phrase("\n%s=\"", name);
        const char *line = strchr(text, '\n');

        if (!line || strncmp(line, start, strlen(start)) != 0)
                return NULL;

        const char *quote = line + strlen(start) - 1;
        const char *end = variables_file_skip_quotes(quote);
        if (!end)
                return NULL;

        const char *quoted = phrase("%.*s", (int)(end - quote), quote);
        return quotes_take_word(&quoted);
}

int command_file_read(const char *path, const char **ret_exec_words)
{
        _cleanup_free_ char *text = NULL;
        const int r = file_read_text(path, &text);

        if (r < 0)
                return r;

        const char *escaped = find_value(text, JOB_UNIT_ESCAPED_COMMAND);
        if (escaped) {
                *ret_exec_words = escaped;
                return 0;
        }

        const char *value = find_value(text, JOB_UNIT_COMMAND);
        if (!value)
                return -ENODATA;

        char *words = "";
        while (*value != '\0')
                phrase_join(&words, " ", exec_words_quote(quotes_take_word(&value)));
        *ret_exec_words = words;
        return 0;
}
