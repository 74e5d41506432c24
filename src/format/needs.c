#include "format/needs.h"

#include <inttypes.h>
#include <string.h>

#include "base/name.h"

static const char *const kind_words[] = { [NEEDS_OF_WORK] = "work", [NEEDS_OF_HOST] = "host" };

/* --- lists of names --- */

/* The names of units and of variables are ASCII, without spaces. */
static bool is_valid_name(const char *name)
{
        const size_t size = strlen(name);

        for (size_t i = 0; i < size; i++)
                if (name[i] <= ' ' || name[i] > '~')
                        return false;
        return size > 0 && size <= LIMIT_UNIT_BYTES;
}

bool needs_take_name(const char **names, char ret_name[LIMIT_UNIT_BYTES + 1])
{
        const size_t size = strcspn(*names, " ");

        if (size == 0 || size > LIMIT_UNIT_BYTES)
                return false;
        memcpy(ret_name, *names, size);
        ret_name[size] = '\0';
        *names += (*names)[size] == ' ' ? size + 1 : size;
        return true;
}

/* Returns the offset of the first name that does not come before this one. *ret_is_there says whether it is equal. */
static size_t find_place(const char *names, const char *name, bool *ret_is_there)
{
        char other[LIMIT_UNIT_BYTES + 1];
        const char *place = names;

        for (const char *rest = names; needs_take_name(&rest, other); place = rest) {
                const int order = strcmp(other, name);

                if (order >= 0) {
                        *ret_is_there = order == 0;
                        return (size_t)(place - names);
                }
        }
        *ret_is_there = false;
        return (size_t)(place - names);
}

bool needs_has_name(const char *names, const char *name)
{
        bool is_there;

        (void)find_place(names, name, &is_there);
        return is_there;
}

bool needs_find_lack(const char *wanted, const char *present, char ret_name[LIMIT_UNIT_BYTES + 1])
{
        char name[LIMIT_UNIT_BYTES + 1];

        /* Both lists are sorted, so each search goes on where the last one has ended. */
        while (needs_take_name(&wanted, name)) {
                bool is_there;

                present += find_place(present, name, &is_there);
                if (!is_there) {
                        (void)strcpy(ret_name, name);
                        return true;
                }
        }
        return false;
}

bool needs_add_name(char names[LIMIT_NEEDS_NAMES_BYTES + 1], const char *name)
{
        bool is_there;
        const size_t place = find_place(names, name, &is_there);
        const size_t old_size = strlen(names), name_size = strlen(name);
        const size_t added_size = old_size == 0 ? name_size : name_size + 1;

        if (is_there)
                return true;
        if (!is_valid_name(name) || old_size + added_size > LIMIT_NEEDS_NAMES_BYTES)
                return false;
        memmove(names + place + added_size, names + place, old_size - place + 1);
        memset(names + place, ' ', added_size);

        /* The space follows the name. Only the last name has it in front. */
        const bool is_last = place == old_size;

        /* NOLINTNEXTLINE(bugprone-not-null-terminated-result): the zero has moved with the later names */
        memcpy(is_last ? names + place + added_size - name_size : names + place, name, name_size);
        return true;
}

void needs_remove_name(char names[LIMIT_NEEDS_NAMES_BYTES + 1], const char *name)
{
        bool is_there;
        const size_t place = find_place(names, name, &is_there);

        if (!is_there)
                return;

        const char *after = names + place + strlen(name);

        if (*after == ' ')
                memmove(names + place, after + 1, strlen(after + 1) + 1);
        else
                names[place == 0 ? 0 : place - 1] = '\0';
}

/* A set has only one spelling, so that equal texts mean equal sets. */
static bool are_valid_names(const char *names)
{
        char name[LIMIT_UNIT_BYTES + 1], before[LIMIT_UNIT_BYTES + 1] = "";
        const char *rest = names;

        while (needs_take_name(&rest, name)) {
                if (!is_valid_name(name) || strcmp(before, name) >= 0)
                        return false;
                (void)strcpy(before, name);
        }
        return *rest == '\0' && (rest == names || rest[-1] != ' ');
}

/* --- records --- */

bool needs_record_is_empty(const struct needs_record *record)
{
        return record->edition == 0 && record->names[0] == '\0';
}

void needs_record_put(struct bytes *text, const struct needs_record *record)
{
        line_printf(text, "%s\t%s\t%" PRIu64 "\t", kind_words[record->kind], record->host, record->edition);
        line_put(text, record->names);
}

void needs_record_read(struct line *line, struct needs_record *ret_record)
{
        char kind[8];

        line_read_text(line, kind, sizeof(kind));
        line_read_text(line, ret_record->host, sizeof(ret_record->host));
        ret_record->edition = line_read_number(line);
        line_read_text(line, ret_record->names, sizeof(ret_record->names));
        ret_record->kind = strcmp(kind, kind_words[NEEDS_OF_HOST]) == 0 ? NEEDS_OF_HOST : NEEDS_OF_WORK;

        const size_t host_size = strlen(ret_record->host);
        const bool has_host = host_size > 0 && name_is_clean_utf8(ret_record->host, host_size);

        if (strcmp(kind, kind_words[ret_record->kind]) != 0 || !has_host || !are_valid_names(ret_record->names))
                line->bad = true;
        /* The next edition must not overflow. */
        if (ret_record->edition > INT64_MAX)
                line->bad = true;
}

bool needs_record_parse(const uint8_t *text, size_t size, struct needs_record *ret_record)
{
        char copy[LIMIT_NEEDS_RECORD_BYTES + sizeof("\n")];
        const char *rest = copy;
        struct line line;

        if (size == 0 || size > LIMIT_NEEDS_RECORD_BYTES || memchr(text, '\0', size))
                return false;
        memcpy(copy, text, size);
        (void)strcpy(copy + size, "\n");
        if (!line_next(&rest, '\t', &line))
                return false;
        needs_record_read(&line, ret_record);
        return !line.bad && !line_has_field(&line) && *rest == '\0';
}

void needs_record_code(struct codec codec, const uint8_t **text, size_t *size)
{
        struct needs_record record;

        codec_blob(codec, LIMIT_NEEDS_RECORD_BYTES, text, size);
        if (codec.in && !codec.in->bad)
                codec_check(codec, needs_record_parse(*text, *size, &record));
}
