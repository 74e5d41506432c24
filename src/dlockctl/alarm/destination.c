#include "destination.h"

#include <string.h>
#include <unistd.h>

#include "base/text.h"
#include "dlockctl/tool.h"

#define LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
#define ADDRESS_LETTERS LETTERS "@._+-="
/* Those of RFC 3986. */
#define URL_LETTERS LETTERS "-._~:/?#[]@!$&'()*+,;=%"
#define SPACES " \t\r\n"
#define DESTINATION_BYTES 4096

/* sendmail would take a word with a leading dash for an option. */
static bool is_address(const char *word)
{
        return word[0] != '\0' && word[0] != '-' && strspn(word, ADDRESS_LETTERS) == strlen(word);
}

int destination_of_addresses(char **addresses, const char **ret_text)
{
        char *text = "";

        for (; *addresses; addresses++) {
                const char *address = *addresses;
                const bool fits = strlen(text) + strlen(address) + sizeof(" \n") <= DESTINATION_BYTES;

                if (!is_address(address) || !fits)
                        return tool_fail(EXIT_USAGE, "invalid address '%.80s': expected a user, or ann@example.org",
                                         address);
                phrase_join(&text, " ", address);
        }
        *ret_text = phrase("%s\n", text[0] != '\0' ? text : "root");
        return EXIT_YES;
}

static bool is_url(const char *text, size_t size)
{
        const bool has_scheme = text_after(text, "https://") || text_after(text, "http://");

        return has_scheme && strspn(text, URL_LETTERS) == size;
}

/* Skips what an editor may have put before the URL: a byte order mark, and spaces. */
static const char *skip_to_url(const char *line)
{
        const char *text = text_after(line, "\xef\xbb\xbf") ?: line;

        return text + strspn(text, SPACES);
}

/* No message repeats the URL, because it is a secret. */
int destination_read_url(const char *body_format, const char **ret_text)
{
        char line[DESTINATION_BYTES - 16] = "";
        const char *input = isatty(STDIN_FILENO) ? getpass("URL (not shown): ") : fgets(line, sizeof(line), stdin);
        const bool may_be_cut = input && strlen(input) + 1 >= sizeof(line);
        const char *url = skip_to_url(input ?: "");
        const size_t size = strcspn(url, SPACES);
        const bool has_more_words = url[size + strspn(url + size, SPACES)] != '\0';

        if (text_after(url, "\xff\xfe") || text_after(url, "\xfe\xff"))
                return tool_fail(EXIT_USAGE, "the URL was saved as UTF-16: expected UTF-8");
        if (may_be_cut || has_more_words || !is_url(url, size))
                return tool_fail(
                        EXIT_USAGE,
                        "invalid URL: expected a line such as https://chat.example.org/hooks/KEY on standard input");
        *ret_text = phrase("%.*s\n%s\n", (int)size, url, body_format);
        return EXIT_YES;
}
