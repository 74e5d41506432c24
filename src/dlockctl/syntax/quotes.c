#include "quotes.h"

#include <string.h>

#include "base/alloc.h"
#include "base/cleanup.h"
#include "base/phrase.h"

#define BLANKS " \t"
#define QUOTES "\"'"
/* Between double quotes, these need a backslash. */
#define SPECIAL_CHARACTERS "\"\\`$"

const char *quotes_enclose(const char *value)
{
        char *escaped = "";

        for (const char *at = value; *at != '\0'; at++) {
                if (strchr(SPECIAL_CHARACTERS, *at))
                        phrase_add(&escaped, "\\");
                phrase_add(&escaped, "%c", *at);
        }

        return phrase("\"%s\"", escaped);
}

char *quotes_take_word(const char **text)
{
        /* Each deploy reads the variables of all tables with this, so phrase_add() for each byte would be too slow. */
        _cleanup_free_ char *word = alloc_zeroed(strlen(*text) + 1, 1);
        size_t length = 0;
        char open_quote = '\0';
        const char *at;

        for (at = *text + strspn(*text, BLANKS); *at != '\0'; at++) {
                const bool is_quoted = open_quote != '\0';
                const bool escapes_next = at[0] == '\\' && at[1] != '\0' && open_quote != '\'';

                if (!is_quoted && strchr(BLANKS, *at))
                        break;

                if (escapes_next) {
                        at++;
                        word[length++] = *at;
                } else if (*at == open_quote) {
                        open_quote = '\0';
                } else if (!is_quoted && strchr(QUOTES, *at)) {
                        open_quote = *at;
                } else {
                        word[length++] = *at;
                }
        }

        *text = at + strspn(at, BLANKS);
        return phrase("%s", word);
}
