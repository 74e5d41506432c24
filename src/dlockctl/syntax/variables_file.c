/* variables_file.c - finds where each assignment begins and ends. What its quotes and backslashes mean is left to
 * systemd. */
#include "variables_file.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <unictype.h>
#include <unistr.h>

#include "base/os/file.h"
#include "base/phrase.h"
#include "base/text.h"
#include "format/job_unit.h"
#include "shell.h"

#define BLANKS " \t"
#define LOWER_CASE "abcdefghijklmnopqrstuvwxyz"
#define UPPER_CASE "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
#define LINE_ENDS "\r\n"
/* By default, the kernel passes a program no more than this. */
#define FILE_BYTES_MAX (2 * 1024 * 1024)

/* --- the whole text --- */

static void replace_crlf(char *text)
{
        char *end = text;

        for (const char *at = text; *at != '\0'; at++)
                if (!text_after(at, "\r\n"))
                        *end++ = *at;
        *end = '\0';
}

int variables_file_load(const char *path, struct variables_file *ret_file)
{
        _cleanup_free_ char *text = NULL;
        struct stat status;

        if (stat(path, &status) < 0)
                return -errno;
        /* A named pipe would block until somebody writes to it. */
        if (S_ISFIFO(status.st_mode))
                return -ESPIPE;
        if (status.st_size > FILE_BYTES_MAX)
                return -EFBIG;

        const int r = file_read_text(path, &text);
        if (r < 0)
                return r;

        replace_crlf(text);
        *ret_file = (struct variables_file){ .rest = phrase("%s", text), .line_number = 1 };
        return 0;
}

unsigned variables_file_find_null_byte(const char *path)
{
        _cleanup_fclose_ FILE *file = fopen(path, "re");
        unsigned line_number = 1;

        for (int byte = file ? getc(file) : EOF; byte != EOF && byte != '\0'; byte = getc(file))
                if (byte == '\n')
                        line_number++;
        return line_number;
}

bool variables_file_is_utf8(const char *text)
{
        ucs4_t letter;

        for (const uint8_t *at = (const uint8_t *)text; (at = u8_next(&letter, at));)
                if (uc_is_property_not_a_character(letter))
                        return false;
        return letter == 0; /* otherwise the loop has stopped at an invalid byte */
}

const char *variables_file_judge_variable(const char *name, const char *value)
{
        if (TEXT_IS_ONE_OF(name, JOB_UNIT_COMMAND, JOB_UNIT_ESCAPED_COMMAND))
                return "dlock needs this variable for itself; expected another name";
        if (!variables_file_is_utf8(value))
                return "the value is not UTF-8";
        return nullptr;
}

/* --- pieces of a line --- */

static const char *skip_blanks(const char *text)
{
        return text + strspn(text, BLANKS);
}

static bool is_one_of(char letter, const char *letters)
{
        return letter != '\0' && strchr(letters, letter);
}

/* Returns the first of these letters that no backslash escapes, or else the end of the text. */
static const char *find_unescaped(const char *text, const char *letters)
{
        while (*text != '\0' && !is_one_of(*text, letters))
                text += text[0] == '\\' && text[1] != '\0' ? 2 : 1;
        return text;
}

const char *variables_file_skip_quotes(const char *text)
{
        const char *closing = text[0] == '"' ? find_unescaped(text + 1, "\"") : strchrnul(text + 1, '\'');

        return *closing != '\0' ? closing + 1 : NULL;
}

/* Returns what follows this word and its blanks, or NULL if the text begins otherwise. */
static const char *skip_word(const char *text, const char *word)
{
        const char *rest = text_after(text, word);

        return rest && is_one_of(*rest, BLANKS) ? skip_blanks(rest) : NULL;
}

static const char *copy_trimmed(const char *begin, const char *end)
{
        while (end > begin && is_one_of(end[-1], BLANKS))
                end--;
        return phrase("%.*s", (int)(end - begin), begin);
}

/* --- the value --- */

/* For systemd, quotes count only at the beginning of a value. In   A="one" 'two' three # four   the parts are:
 *
 *   quoted    "one" 'two'
 *   bare      three
 *   comment   # four        systemd would take that for more of the bare part */
struct value {
        const char *begin, *bare, *comment, *end; /* each part reaches to the next one, and may be empty */
};

static const char *find_comment(const char *bare, const char *end)
{
        for (const char *at = find_unescaped(bare, "#\r\n"); at < end; at = find_unescaped(at + 1, "#\r\n"))
                if (is_one_of(at[-1], BLANKS))
                        return at;
        return end;
}

/* text follows the "=". Returns false if a quote is not closed. */
static bool split_value(const char *text, struct value *ret_value)
{
        const char *begin = skip_blanks(text), *bare = begin;

        while (is_one_of(*bare, "\"'")) {
                bare = variables_file_skip_quotes(bare);
                if (!bare)
                        return false;
                bare = skip_blanks(bare);
        }

        const char *end = find_unescaped(bare, LINE_ENDS);
        const char *comment = find_comment(bare, end);

        /* A quote that was left open ends at the first quote of a later line, in the middle of that line. */
        if (memchr(begin, '\n', (size_t)(bare - begin)) && bare < comment)
                return false;
        /* A backslash continues no comment. */
        if (comment < end)
                end = comment + strcspn(comment, LINE_ENDS);

        *ret_value = (struct value){ .begin = begin, .bare = bare, .comment = comment, .end = end };
        return true;
}

/* Returns true if a shell would put something else in place of a part, as in   $HOME   "`id`"   /bin:~/bin */
static bool has_expansion(const struct value *value, const char *bare)
{
        for (const char *at = value->begin; at < value->bare; at = skip_blanks(variables_file_skip_quotes(at)))
                if (*at == '"' && *find_unescaped(at + 1, "\"$`") != '"')
                        return true;
        return strpbrk(bare, "$`") || bare[0] == '~' || strstr(bare, ":~");
}

/* Returns true for   pass\word   where systemd and a shell drop the backslash, but cron keeps it. At the end of a line,
 * it only continues that line. */
static bool has_bare_backslash(const char *bare)
{
        for (const char *at = strchr(bare, '\\'); at; at = strchr(at + 1, '\\'))
                if (at[1] != '\n')
                        return true;
        return false;
}

/* Returns true for   --name="a b"   where a shell drops the quotes and systemd keeps them, and for   "a" b   where
 * systemd drops the blank. A shell cannot read   it's   at all, which leaves one reading. */
static bool has_quotes_around_part(const struct value *value, const char *bare)
{
        for (const char *at = value->begin; at < value->bare;) {
                const char *after = variables_file_skip_quotes(at);

                at = skip_blanks(after);
                if (at > after && at < value->comment)
                        return true;
        }

        const char *quote = strpbrk(bare, "\"'");
        return quote && variables_file_skip_quotes(quote);
}

/* Returns true for   1; export A   and   1 B=2   and for a backslash that would swallow the assignment of the next
 * line. */
static bool hides_statement(const char *bare)
{
        for (const char *at = strpbrk(bare, BLANKS "\n"); at; at = strpbrk(at + 1, BLANKS "\n"))
                if (shell_is_assignment(at + 1))
                        return true;
        return strchr(bare, ';') != nullptr;
}

/* A value must have only one reading, whether its author has thought of systemd, a shell or cron. Returns the fault, or
 * nullptr. */
static const char *judge_value(const struct value *value)
{
        const char *bare = copy_trimmed(value->bare, value->comment);

        if (has_expansion(value, bare))
                return "no shell reads this file, so $, ` and ~ stay text; expected the value, written out, in single "
                       "quotes";
        if (hides_statement(bare))
                return "the value runs into another statement; expected it in single quotes";
        if (has_bare_backslash(bare))
                return "a backslash would be lost; expected the value in single quotes";
        if (has_quotes_around_part(value, bare))
                return "quotes enclose only a part of the value; expected all of it in single quotes";
        return nullptr;
}

/* For systemd, the "# why" of   A=1 # why   belongs to the value. But systemd never reads a line with "export". */
static const char *judge_comment(const struct value *value, bool has_export)
{
        const bool is_all_quoted = value->begin < value->bare && value->bare == value->comment;

        if (value->comment == value->end || is_all_quoted || has_export)
                return nullptr;
        return "# may begin a comment; expected the value in single quotes";
}

/* base64 wraps a long key, and its last line, such as Qm9i==, has the form of an assignment. The cluster would then
 * list a part of that key as a name (ADD-ONS.md J4). */
static const char *judge_padding(const char *name, const char *value)
{
        const bool has_both_cases = strpbrk(name, LOWER_CASE) && strpbrk(name, UPPER_CASE);
        const bool is_padded = (value[0] == '\0' && strlen(name) % 4 == 3 && has_both_cases) || strcmp(value, "=") == 0;

        if (!is_padded || strchr(name, '_'))
                return nullptr;
        return "this may be the end of a value in base64; expected each value on one line, or in single quotes";
}

/* --- the line --- */

static void advance(struct variables_file *file, const char *to)
{
        for (; file->rest < to; file->rest++)
                if (is_one_of(*file->rest, LINE_ENDS))
                        file->line_number++;
}

/* Reads an assignment whose value begins at this text. */
static struct assignment read_assignment(struct variables_file *file, const char *name, const char *text,
                                         bool has_export)
{
        const unsigned line_number = file->line_number;
        struct value value;

        if (!split_value(text, &value))
                return (struct assignment){ .line_number = line_number, .fault = "a quote is not closed" };
        advance(file, value.end);

        const char *text_of_value = copy_trimmed(value.begin, value.comment);
        const char *fault = variables_file_judge_variable(name, text_of_value);

        if (!fault)
                fault = judge_value(&value);
        if (!fault)
                fault = judge_comment(&value, has_export);
        if (!fault && !has_export)
                fault = judge_padding(name, text_of_value);
        if (fault)
                return (struct assignment){ .line_number = line_number, .fault = fault };

        return (struct assignment){
                .line_number = line_number,
                .name = name,
                .value = text_of_value,
                .clean_text = phrase("%s=%.*s", name, (int)(value.comment - value.begin), value.begin),
        };
}

/* Lines such as "export A" and "set -a" are harmless in a file that a shell reads too. */
static bool is_harmless(const char *line)
{
        if (line[0] == '\0' || is_one_of(line[0], "#;"))
                return true;
        return !strchr(line, '=') && (skip_word(line, "export") || skip_word(line, "set"));
}

bool variables_file_next(struct variables_file *file, struct assignment *ret_assignment)
{
        for (;;) {
                advance(file, file->rest + strspn(file->rest, LINE_ENDS));
                if (*file->rest == '\0')
                        return false;

                const char *begin = skip_blanks(text_after(file->rest, VARIABLES_FILE_BYTE_ORDER_MARK) ?: file->rest);
                const char *end = begin + strcspn(begin, LINE_ENDS);
                const char *after_export = skip_word(begin, "export");
                const char *name_begin = after_export ?: begin;
                const char *equals = name_begin + strcspn(name_begin, "=" LINE_ENDS);
                const char *name = copy_trimmed(name_begin, equals);

                if (*equals == '=' && shell_is_variable_name(name)) {
                        *ret_assignment = read_assignment(file, name, equals + 1, after_export != NULL);
                        advance(file, end);
                        return true;
                }

                advance(file, end);
                if (!is_harmless(copy_trimmed(begin, end))) {
                        *ret_assignment = (struct assignment){
                                .line_number = file->line_number,
                                .fault = "expected NAME=VALUE, with letters, digits and _ in the name",
                        };
                        return true;
                }
        }
}
