#include "web/api/search.h"

#include <locale.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <wchar.h>
#include <wctype.h>

#include "base/os/clock.h"
#include "base/phrase.h"
#include "format/client_id.h"
#include "format/principal.h"

#define NAMES_MAX 256
#define NAME_LIFE_MS 60000
/* More than any text of a row has. */
#define LETTERS_MAX 1024

/* --- texts --- */

/* The way through the upper case makes both small forms of the Greek sigma equal. False: the text is too long. */
static bool fold_case(const char *text, wchar_t ret_letters[LETTERS_MAX])
{
        const size_t count = mbstowcs(ret_letters, text, LETTERS_MAX);

        if (count >= LETTERS_MAX)
                return false;

        for (size_t i = 0; i < count; i++)
                ret_letters[i] = (wchar_t)towlower(towupper((wint_t)ret_letters[i]));
        return true;
}

static bool is_ascii(const char *text)
{
        while (*text != '\0' && (unsigned char)*text < 0x80)
                text++;
        return *text == '\0';
}

bool search_text(const char *text, const char *wanted)
{
        static locale_t utf8;
        wchar_t folded_text[LETTERS_MAX], folded_wanted[LETTERS_MAX];

        if (strcasestr(text, wanted))
                return true;
        if (is_ascii(text))
                return false;

        if (!utf8)
                utf8 = newlocale(LC_CTYPE_MASK, "C.UTF-8", (locale_t)0);

        const locale_t former = uselocale(utf8);
        const bool is_folded = fold_case(text, folded_text) && fold_case(wanted, folded_wanted);

        (void)uselocale(former);
        return is_folded && wcsstr(folded_text, folded_wanted);
}

/* --- the names of users --- */

static struct known_name {
        struct search_user user;
        char name[DLOCK_NAME_MAX + 1]; /* "": its host has told none */
        uint64_t until_ms;
} known_names[NAMES_MAX]; /* a ring */
static size_t next_place;

void search_remember_name(const struct search_user *user, const struct dlock_answer *answer)
{
        const char *text = answer->outcome == DLOCK_YES && answer->data ? answer->data : "";
        struct known_name *known = &known_names[next_place];

        next_place = (next_place + 1) % NAMES_MAX;
        *known = (struct known_name){ .user = *user, .until_ms = clock_monotonic_ms() + NAME_LIFE_MS };
        (void)snprintf(known->name, sizeof(known->name), "%.*s", (int)strcspn(text, "\n"), text);
}

/* Returns what the dashboard calls this user of the row's host, as a phrase. NULL: ask for *ret_user first. */
static const char *find_name(const char *principal, const struct dlock_row *row, struct search_user *ret_user)
{
        const char *number = phrase("%.*s", (int)principal_user_size(principal), principal);
        const uint64_t now_ms = clock_monotonic_ms();
        struct search_user user;

        if (principal_is_root(principal))
                return "root";
        if (!principal_is_local(principal) || !row->host_verified || row->host[0] == '\0')
                return number;

        (void)snprintf(user.id, sizeof(user.id), "%s@%s", number, row->host);
        for (const struct known_name *known = known_names; known < known_names + NAMES_MAX; known++)
                if (now_ms < known->until_ms && strcmp(known->user.id, user.id) == 0)
                        return known->name[0] != '\0' ? phrase("%s", known->name) : number;

        *ret_user = user;
        return NULL;
}

/* --- rows --- */

/* "ann@web1", or "ann@web1 as nightly" if a person has chosen the client id. who() in web/page/text.js shows that. */
static const char *describe_holder(const struct dlock_row *row, const char *name)
{
        char *text = phrase("%s", name);

        if (row->host[0] != '\0')
                phrase_add(&text, "@%s%s", row->host, row->host_verified ? "" : "?");
        if (!client_id_is_generated(row->owner))
                phrase_add(&text, " as %s", row->owner);
        return text;
}

static bool has_text_of_its_own(const struct dlock_row *row, const char *wanted)
{
        const char *const texts[] = { row->lock, row->owner, row->host, row->unit, row->user, row->note };

        for (size_t i = 0; i < ARRAY_SIZE(texts); i++)
                if (search_text(texts[i], wanted))
                        return true;
        return false;
}

enum search_result search_row(const struct dlock_row *row, const char *wanted, struct search_user *ret_user)
{
        if (has_text_of_its_own(row, wanted))
                return SEARCH_FOUND;

        PHRASE_SCOPE;
        const char *name = find_name(row->user, row, ret_user);
        if (!name)
                return SEARCH_NEEDS_NAME;
        if (search_text(describe_holder(row, name), wanted))
                return SEARCH_FOUND;

        /* dlock-web holds a lock for a user, whose number is in the client id. */
        uint32_t uid;
        const char *label = client_id_parse_holder(row->owner, &uid);
        if (!label)
                return SEARCH_NOT_FOUND;

        name = find_name(principal_of_uid(uid).text, row, ret_user);
        if (!name)
                return SEARCH_NEEDS_NAME;
        return search_text(phrase("%s %s", name, label), wanted) ? SEARCH_FOUND : SEARCH_NOT_FOUND;
}
