/* shell.c - recognizes words and quotes in a line for a shell. It only looks at texts, and never at the host. */
#include "shell.h"

#include <ctype.h>
#include <string.h>

#include "base/phrase.h"

#define DIGITS "0123456789"
#define NAME_LETTERS DIGITS "_ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"

/* list has a space before and after each word. */
static bool is_one_of(const char *word, const char *list)
{
        return strstr(list, phrase(" %s ", word));
}

static bool consists_of(const char *text, const char *letters)
{
        return text[strspn(text, letters)] == '\0';
}

bool shell_is_known(const char *name)
{
        return is_one_of(name, " bash dash sh ");
}

bool shell_is_builtin(const char *word)
{
        return is_one_of(word,
                         " . : alias case cd command eval exec exit export for hash if "
                         "read readonly set trap type ulimit umask unset until wait while ");
}

bool shell_is_relative_path(const char *word)
{
        return word[0] != '/' && strchr(word, '/');
}

bool shell_is_variable_name(const char *word)
{
        return word[0] != '\0' && !isdigit((unsigned char)word[0]) && consists_of(word, NAME_LETTERS);
}

bool shell_is_assignment(const char *text)
{
        const size_t name_length = strspn(text, NAME_LETTERS);

        return name_length > 0 && text[name_length] == '=';
}

/* next is the first character after the word and its blanks. */
static bool is_plain_program(const char *word, char next)
{
        if (word[0] == '\0')
                return false;
        /* The word is a lone number, or the 2 of a redirection such as 2>FILE. */
        if (consists_of(word, DIGITS) && (next == '\0' || next == '<' || next == '>'))
                return false;
        /* The word names a function that the line defines. */
        if (next == '(')
                return false;

        return !strpbrk(word, SHELL_EXPANSIONS) && !shell_is_builtin(word);
}

struct shell_start shell_find_start(const char *line)
{
        const char *begin = line + strspn(line, SHELL_BLANKS);
        const char *end = begin + strcspn(begin, SHELL_DELIMITERS);
        const char *word = phrase("%.*s", (int)(end - begin), begin);
        struct shell_start start = { .rest = end + strspn(end, SHELL_BLANKS) };

        if (is_plain_program(word, start.rest[0]))
                start.program = word;

        return start;
}

const char *shell_mask_quotes(const char *line)
{
        char *text = phrase("%s", line);
        char open_quote = '\0';
        size_t at;

        for (at = 0; text[at] != '\0'; at++) {
                const char letter = text[at];
                const bool is_quoted = open_quote != '\0';
                const bool follows_blank = at > 0 && strchr(SHELL_BLANKS, text[at - 1]);
                const bool escapes_next = letter == '\\' && text[at + 1] != '\0' && open_quote != '\'';

                if (letter == '#' && follows_blank && !is_quoted)
                        break;

                if (escapes_next) {
                        at++;
                        text[at] = 'x';
                } else if (letter == open_quote) {
                        open_quote = '\0';
                } else if (is_quoted) {
                        text[at] = 'x';
                } else if (letter == '\'' || letter == '"') {
                        open_quote = letter;
                }
        }

        while (at > 0 && strchr(SHELL_BLANKS, text[at - 1]))
                at--;
        text[at] = '\0';

        return text;
}
