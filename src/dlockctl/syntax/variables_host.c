#include "variables_host.h"

#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/phrase.h"
#include "base/text.h"
#include "shell.h"
#include "variables_file.h"

static constexpr char BLANKS[] = " \t";

/* A line with its continuations. */
struct whole_line {
        const char *text; /* without its indent and its comment */
        bool had_comment;
};

static size_t measure_without_blanks(const char *text, size_t length)
{
        while (length > 0 && strchr(BLANKS, text[length - 1]))
                length--;
        return length;
}

static struct whole_line take_line(struct variables_file *file)
{
        char *text = "";

        while (*file->rest != '\0') {
                const char *begin = file->rest + strspn(file->rest, BLANKS);
                const char *end = strchrnul(begin, '\n');
                const size_t length = strcspn(begin, "#\n");
                const size_t trimmed = measure_without_blanks(begin, length);
                const bool has_comment = begin[length] == '#';
                const bool continues = !has_comment && trimmed > 0 && begin[trimmed - 1] == '\\';

                file->rest = *end == '\n' ? end + 1 : end;
                file->line_number++;
                if (!continues)
                        return (struct whole_line){
                                .text = phrase("%s%.*s", text, (int)length, begin),
                                .had_comment = has_comment && length > 0,
                        };
                phrase_add(&text, "%.*s", (int)(trimmed - 1), begin);
        }
        /* pam_env drops a line whose continuation is missing. */
        return (struct whole_line){ .text = "" };
}

static bool is_quote(char letter)
{
        return letter == '"' || letter == '\'';
}

/* The two quotes need not be of one kind. */
static const char *drop_quotes(const char *value)
{
        if (!is_quote(value[0]))
                return value;

        const char *inner = value + 1;
        const size_t length = strlen(inner);

        return length > 0 && is_quote(inner[length - 1]) ? phrase("%.*s", (int)(length - 1), inner) : inner;
}

static const char *remark_on_assignment(struct whole_line line)
{
        const size_t length = strlen(line.text);

        if (line.had_comment)
                return "as for a login, the value is all that stands before the first #; give a comment its own line";
        if (measure_without_blanks(line.text, length) < length)
                return "as for a login, the blanks at the end belong to the value, and so does a quote before them";
        return nullptr;
}

/* Returns true if an earlier line had set the variable. */
static bool forget_variable(struct host_lines *lines, const char *name)
{
        for (size_t i = 0; i < lines->count; i++) {
                if (lines->all[i].name && strcmp(lines->all[i].name, name) == 0) {
                        lines->all[i].name = nullptr;
                        return true;
                }
        }
        return false;
}

static void add_line(struct host_lines *lines, const char *path, unsigned number, struct whole_line whole)
{
        const char *text = text_after(whole.text, "export ") ?: whole.text;
        const char *equals = strchrnul(text, '=');
        const char *name = phrase("%.*s", (int)(equals - text), text);
        const bool was_set = forget_variable(lines, name);
        struct host_line line = { .path = path, .number = number };

        /* pam_env also takes a name that begins with a digit, but neither systemd nor a shell would pass that on. */
        if (*equals == '=' && shell_is_variable_name(name)) {
                line.name = name;
                line.value = drop_quotes(equals + 1);
                line.remark = remark_on_assignment(whole);
        } else if (*equals == '=') {
                line.remark = "as for a login, this line is skipped; expected NAME=VALUE, without blanks before the =";
        } else if (was_set) {
                line.remark = "as for a login, a name without = deletes its variable";
        }
        ARRAY_RESERVE(lines->all, lines->capacity, lines->count + 1);
        lines->all[lines->count++] = line;
}

int variables_host_read(const char *path, struct host_lines *lines)
{
        struct variables_file file;
        const int r = variables_file_load(path, &file);

        if (r < 0)
                return r;

        file.rest = text_after(file.rest, VARIABLES_FILE_BYTE_ORDER_MARK) ?: file.rest;
        while (*file.rest != '\0') {
                const unsigned number = file.line_number;
                const struct whole_line whole = take_line(&file);

                if (whole.text[0] != '\0')
                        add_line(lines, path, number, whole);
        }
        return 0;
}

void variables_host_done(struct host_lines *lines)
{
        free(lines->all);
}
