/* Debian's inih cuts lines at 200 bytes, and a list of addresses or a comment may be longer. So this file finds
 * comments, quotes and continued lists itself, and gives inih only short pieces that it cannot misread. */
#include "config/reader.h"

#include <errno.h>
#include <fcntl.h>
#include <ini.h>
#include <stdarg.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>

#include "base/cleanup.h"
#include "base/name.h"

#define BYTE_ORDER_MARK "\xef\xbb\xbf"
/* inih cuts longer names of sections and keys. */
#define NAME_BYTES_MAX 49

struct reader {
        FILE *file;
        const char *path;
        const struct reader_target *target;
        char *error;
        int result;                          /* 0, or the -errno that ended the reading */
        unsigned line;
        char text[READER_TEXT_BYTES_MAX + 1];        /* of this line */
        const char *rest;                    /* of text: what inih has not got yet */
        const char *between;                 /* goes between the last value and what inih gets next; NULL: a section or key comes next */
        bool in_section;
        char section[NAME_BYTES_MAX + 1];
        /* The last key and its value, which may go on in the next line. */
        struct {
                char name[NAME_BYTES_MAX + 1];        /* empty: none */
                char value[READER_TEXT_BYTES_MAX + 1];
                unsigned line;
                size_t indent;
                bool below;                  /* nothing followed the '=' */
        } last;
};

static bool _printf_(3, 4) reader_refuse(struct reader *reader, unsigned line, const char *format, ...)
{
        int prefix;
        va_list values;

        reader->result = -EINVAL;
        prefix = snprintf(reader->error, READER_ERROR_BYTES, "%s:%u: ", reader->path, line);
        if (prefix < 0 || prefix >= READER_ERROR_BYTES)
                return false;
        va_start(values, format);
        (void)vsnprintf(reader->error + prefix, (size_t)(READER_ERROR_BYTES - prefix), format, values);
        va_end(values);
        return false;
}

/* Text from a web page can have invisible characters. If such a text is refused, the message names the character. */
static const char *hidden_character(const char *text)
{
        static const char *const hidden[][2] = {
                { "\xc2\xa0", "U+00A0 (no-break space)" }, { "\xe2\x80\xaf", "U+202F (narrow no-break space)" }, { "\xe2\x80\x8b", "U+200B (zero-width space)" },
        };

        for (size_t i = 0; i < ARRAY_SIZE(hidden); i++)
                if (strstr(text, hidden[i][0]))
                        return hidden[i][1];
        return NULL;
}

static bool reader_refuse_text(struct reader *reader, unsigned line, const char *text, const char *problem)
{
        const char *hidden = hidden_character(text);

        if (hidden)
                return reader_refuse(reader, line, "invisible character %s: expected a plain space, or none", hidden);
        return reader_refuse(reader, line, "%s", problem);
}

static bool reader_fail(struct reader *reader)
{
        int error = errno ? errno : EIO;

        (void)snprintf(reader->error, READER_ERROR_BYTES, "%s: %s: expected a readable file", reader->path, strerror(error));
        reader->result = -error;
        return false;
}

/* --- text ------------------------------------------------------------------ */

static char *trim(char *text)
{
        size_t size;

        text += strspn(text, " ");
        for (size = strlen(text); size > 0 && text[size - 1] == ' ';)
                size--;
        text[size] = '\0';
        return text;
}

/* Removes spaces around text, and quotes around all of it. */
static char *unquote(char *text)
{
        char *end;

        text = trim(text);
        if (*text != '"' && *text != '\'')
                return text;
        end = strchr(text + 1, *text);
        if (!end || end[1])
                return text;
        *end = '\0';
        return trim(text + 1);
}

/* Ignores ";" and "#" in quotes around a value, or around an item of a list. True if there was a comment. */
static bool cut_comment(char *text)
{
        char quote = '\0', before = '=';     /* before: the last character other than a space */

        for (char *s = text; *s; s++) {
                if (quote) {
                        quote = *s == quote ? '\0' : quote;
                } else if ((*s == '"' || *s == '\'') && strchr("=:,", before)) {
                        quote = *s;
                } else if ((*s == ';' || *s == '#') && (s == text || s[-1] == ' ')) {
                        *s = '\0';
                        return true;
                }
                before = *s == ' ' ? before : *s;
        }
        return false;
}

/* --- lines ----------------------------------------------------------------- */

static int next_byte(FILE *file)
{
        int c = getc_unlocked(file);

        if (c != '\r')
                return c;
        c = getc_unlocked(file);
        if (c != '\n' && c != EOF)
                (void)ungetc(c, file);
        return '\n';
}

/* Takes the next line, with spaces instead of tabs. Cuts it if it is too long. False at the end, and if the line was refused. */
static bool reader_take_line(struct reader *reader, bool *ret_longer)
{
        size_t size = 0;
        int c;

        errno = 0;
        *ret_longer = false;
        reader->line++;
        while ((c = next_byte(reader->file)) != EOF && c != '\n') {
                if (c == '\0')
                        return reader_refuse(reader, reader->line, "a zero byte, as in a file saved as UTF-16: expected UTF-8");
                if (size < READER_TEXT_BYTES_MAX)
                        reader->text[size++] = c == '\t' ? ' ' : (char)c;
                else
                        *ret_longer = true;
        }
        reader->text[size] = '\0';
        if (ferror(reader->file))
                return reader_fail(reader);
        return c != EOF || size > 0;
}

/* Takes the next line without its comment and the spaces around it. NULL at the end, and if the line was refused. */
static char *reader_next(struct reader *reader, size_t *ret_indent)
{
        char *text = reader->text;
        bool longer;

        if (!reader_take_line(reader, &longer))
                return NULL;
        if (reader->line == 1 && strncmp(text, BYTE_ORDER_MARK, strlen(BYTE_ORDER_MARK)) == 0)
                text += strlen(BYTE_ORDER_MARK);
        *ret_indent = strspn(text, " ");
        text += *ret_indent;
        if (!cut_comment(text) && longer) {
                (void)reader_refuse(reader, reader->line, "a line of more than %d bytes: expected a shorter one", READER_TEXT_BYTES_MAX);
                return NULL;
        }
        text = trim(text);
        if (!name_is_clean_utf8(text, strlen(text))) {
                (void)reader_refuse(reader, reader->line, "a control character, or text that is not UTF-8: expected plain UTF-8");
                return NULL;
        }
        return text;
}

/* --- what inih is given ------------------------------------------------------ */

/* Hands over the last key, whose value is complete now. */
static bool reader_end_value(struct reader *reader)
{
        const char *name = reader->last.name, *value = unquote(reader->last.value);
        char problem[READER_ERROR_BYTES];

        if (!*name)
                return true;
        if (!*value)
                return reader_refuse(reader, reader->last.line, "%.60s has no value: expected %.60s = value", name, name);
        if (!reader->target->value(reader->target->user, reader->last.line, reader->section, name, value, problem))
                return reader_refuse_text(reader, reader->last.line, hidden_character(name) ? name : value, problem);
        reader->last.name[0] = '\0';
        return true;
}

/* Removes the spaces in "[ section ]". */
static bool reader_check_section(struct reader *reader, char *text)
{
        char problem[READER_ERROR_BYTES], *end = strchr(text, ']');
        const char *section;

        if (!end || end[1])
                return reader_refuse_text(reader, reader->line, text, "'[' begins a section: expected [section] alone on its line");
        *end = '\0';
        section = trim(text + 1);
        if (!reader->target->section(reader->target->user, section, problem))
                return reader_refuse_text(reader, reader->line, section, problem);
        memmove(text + 1, section, strlen(section) + 1);
        (void)strcat(text, "]");
        reader->in_section = true;
        return true;
}

static bool reader_check_key(struct reader *reader, const char *text, size_t indent)
{
        size_t size = strcspn(text, "=:");

        if (size == 0 || !text[size])
                return reader_refuse_text(reader, reader->line, text, "neither a key nor a section: expected key = value, [section] or a comment after ';'");
        if (size > NAME_BYTES_MAX)
                return reader_refuse(reader, reader->line, "unknown key %.*s...: expected a name of at most %d bytes", NAME_BYTES_MAX, text, NAME_BYTES_MAX);
        if (!reader->in_section)
                return reader_refuse(reader, reader->line, "%.*s is in no section: expected a [section] line above it", (int)size, text);
        reader->last.line = reader->line;
        reader->last.indent = indent;
        reader->last.below = !text[size + 1 + strspn(text + size + 1, " ")];
        return true;
}

/* An item in brackets is an IPv6 address; without a colon it is the next section. */
static bool goes_on(const struct reader *reader, const char *text, size_t indent)
{
        size_t size = strlen(reader->last.value);

        if (*text == '[' && !strchr(text, ':'))
                return false;
        return *reader->last.name && indent > reader->last.indent && (reader->last.below || reader->last.value[size - 1] == ',');
}

/* Sets what inih gets next. False at the end, and if the text was refused. */
static bool reader_take(struct reader *reader)
{
        size_t indent, size = strlen(reader->last.value);
        char *text;

        do
                text = reader_next(reader, &indent);
        while (text && !*text);
        if (!text)
                return false;
        /* inih would cut it there. */
        if (strstr(text, " ;"))
                return reader_refuse(reader, reader->line, "a ';' after a space in quotes: expected a value without it");
        reader->rest = text;
        if (goes_on(reader, text, indent)) {
                reader->between = size == 0 ? "" : reader->last.value[size - 1] == ',' ? " " : ", ";
                return true;
        }
        reader->between = NULL;
        return reader_end_value(reader) && (*text == '[' ? reader_check_section(reader, text) : reader_check_key(reader, text, indent));
}

/* inih calls it as it would call fgets. A line that is too long for inih goes on in the next one, which begins with a space. */
static char *reader_give(char *buffer, int size, void *stream)
{
        struct reader *reader = stream;
        size_t room = (size_t)size - sizeof(" \n"), count;

        if (reader->result < 0)
                return NULL;
        if (*reader->rest)
                reader->between = "";
        else if (!reader_take(reader))
                return NULL;
        count = strlen(reader->rest);
        if (count > room)
                /* inih drops spaces at both ends, and a line that begins as a comment does. */
                for (count = room; count > 0 && (reader->rest[count - 1] == ' ' || strchr(" ;#", reader->rest[count]));)
                        count--;
        if (count == 0) {
                (void)reader_refuse(reader, reader->line, "too many spaces in a row: expected one");
                return NULL;
        }
        (void)snprintf(buffer, (size_t)size, "%s%.*s", reader->between ? " " : "", (int)count, reader->rest);
        reader->rest += count;
        return buffer;
}

/* inih calls it for each line of a value. */
static int reader_value(void *user, const char *section, const char *name, const char *value)
{
        struct reader *reader = user;
        char *end = reader->last.value;

        if (reader->between) {
                end += strlen(end);
                if ((size_t)(end - reader->last.value) + strlen(reader->between) + strlen(value) > READER_TEXT_BYTES_MAX)
                        return reader_refuse(reader, reader->line, "the value of %s has more than %d bytes: expected a shorter one", name, READER_TEXT_BYTES_MAX);
                end = stpcpy(end, reader->between);
        }
        (void)strcpy(end, value);
        (void)snprintf(reader->last.name, sizeof(reader->last.name), "%s", name);
        (void)snprintf(reader->section, sizeof(reader->section), "%s", section);
        return true;
}

int ini_read(FILE *file, const char *path, const struct reader_target *target, char error[READER_ERROR_BYTES])
{
        struct reader reader = { .file = file, .path = path, .target = target, .error = error, .rest = "" };
        int r = ini_parse_stream(reader_give, &reader, reader_value, &reader);

        if (reader.result == 0 && r != 0)
                (void)reader_refuse(&reader, reader.line, "no line of an ini file: expected key = value");
        if (reader.result == 0)
                (void)reader_end_value(&reader);
        return reader.result;
}

FILE *ini_open(const char *path, int *ret_error, char error[READER_ERROR_BYTES])
{
        /* Without O_NONBLOCK, opening a pipe waits for a writer. */
        _cleanup_close_ int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY | O_NONBLOCK);
        struct stat status = { 0 };
        FILE *file = NULL;

        if (fd >= 0 && fstat(fd, &status) == 0) {
                if (S_ISFIFO(status.st_mode) || S_ISDIR(status.st_mode)) {
                        (void)snprintf(error, READER_ERROR_BYTES, "%s is a %s: expected a file", path, S_ISDIR(status.st_mode) ? "directory" : "pipe");
                        *ret_error = -EINVAL;
                        return NULL;
                }
                file = fdopen(fd, "r");
        }
        *ret_error = file ? 0 : -errno;
        if (file)
                (void)TAKE_FD(fd);
        else
                (void)snprintf(error, READER_ERROR_BYTES, "%s: %s: expected a readable file", path, strerror(-*ret_error));
        return file;
}

/* --- lists and addresses ----------------------------------------------------- */

bool ini_list_next(const char **cursor, char *item, size_t capacity)
{
        const char *start = *cursor + strspn(*cursor, " ,"), *end = strchrnul(start, ',');
        char *plain;

        (void)snprintf(item, capacity, "%.*s", (int)(end - start), start);
        plain = unquote(item);
        memmove(item, plain, strlen(plain) + 1);
        *cursor = end;
        return end > start;
}

/* Words with another meaning in ini files. A host with such a name needs its port. */
static bool is_word(const char *text)
{
        bool value;

        return strcasecmp(text, "none") == 0 || strcasecmp(text, "auto") == 0 || parse_bool(text, &value);
}

/* A ';' in a path was meant as a comma if an address, or nothing, follows it. */
static bool path_has_another_address(const char *path)
{
        const char *next = strchr(path, ';');
        struct address address;

        if (!next)
                return false;
        next += 1 + strspn(next + 1, " ");
        return !*next || *next == '/' || address_parse(next, 0, &address) || (address_parse(next, 1, &address) && address_is_numeric(&address));
}

static bool port_is_wrong(const char *text)
{
        const char *port = strchr(text[0] == '[' ? strchrnul(text, ']') : text, ':');
        uint64_t number;

        return port && (!parse_u64(port + 1, &number) || port[1] == '0' || number > UINT16_MAX);
}

static const char *why_no_address(const char *text)
{
        const char *colon = strchr(text, ':');

        if (text[0] == '/')
                return "a socket path has at most 107 bytes";
        if (strpbrk(text, "; "))
                return "no comma between addresses";
        if (strchr(text, '/'))
                return "a socket path begins with /";
        if (text[0] != '[' && colon && strchr(colon + 1, ':'))
                return "an IPv6 address needs brackets, as in [::1]";
        if (port_is_wrong(text))
                return "a port is a number from 1 to 65535";
        if (!text[strspn(text, "0123456789.:")])
                return "an IPv4 address has four numbers up to 255 without leading zeros";
        return "";
}

const char *ini_address(const char *text, uint16_t default_port, struct address *ret_address)
{
        struct address address;

        if (is_word(text))
                return "this word is not an address";
        if (!address_parse(text, default_port, &address) || !address_is_plain(&address))
                return why_no_address(text);
        if (address.kind == ADDRESS_UNIX && path_has_another_address(address.host))
                return "no comma between addresses";
        *ret_address = address;
        return NULL;
}
