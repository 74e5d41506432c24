#include "unit/formats_kit.h"

#include "unit/enum_kit.h"

#define LINES_MAX 512
#define LINE_BYTES 4096

static const char *file_path;
static struct line {
        char *name; /* owns the memory */
        const char *hex;
        bool has_sample;
} lines[LINES_MAX];
static size_t line_count, fault_count;

/* The test goes on, so one run names all lines that differ. */
#define REPORT(format, ...) (fault_count++, (void)fprintf(stderr, "error: %s: " format "\n", file_path, __VA_ARGS__))

void formats_open(const char *path)
{
        FILE *file = fopen(path, "re");
        char text[LINE_BYTES];

        ck_assert_msg(file, "cannot open %s", path);
        file_path = path;
        line_count = fault_count = 0;
        while (fgets(text, sizeof(text), file)) {
                char *name, *colon;

                if (text[0] == '#' || text[0] == '\n')
                        continue;
                ck_assert_uint_lt(line_count, LINES_MAX);
                name = strndup(text, strcspn(text, "\n"));
                ck_assert_ptr_nonnull(name);
                colon = strrchr(name, ':');
                ck_assert_msg(colon, "%s: this line has no colon: %s", path, name);
                *colon++ = 0;
                lines[line_count++] = (struct line){ .name = name, .hex = colon + strspn(colon, " ") };
        }
        (void)fclose(file);
}

static struct line *find_line(const char *name)
{
        for (size_t i = 0; i < line_count; i++)
                if (strcmp(lines[i].name, name) == 0)
                        return &lines[i];
        return NULL;
}

static const char *format_hex(const struct bytes *bytes, char hex[LINE_BYTES])
{
        ck_assert_uint_lt(2 * bytes->size, LINE_BYTES);
        hex[0] = 0;
        for (size_t i = 0; i < bytes->size; i++)
                (void)snprintf(hex + 2 * i, 3, "%02x", bytes->data[i]);
        return hex;
}

void expect_bytes(const char *kind, const char *variant, const struct bytes *written)
{
        char name[LINE_BYTES], hex[LINE_BYTES];
        struct line *line;

        (void)snprintf(name, sizeof(name), "%s%s%s", kind, *variant ? " " : "", variant);
        (void)format_hex(written, hex);
        line = find_line(name);
        if (!line) {
                REPORT("a sample has no line. If its format is new, add this:\n%s: %s", name, hex);
                return;
        }
        line->has_sample = true;
        if (strcmp(line->hex, hex) != 0)
                REPORT("the format of %s has changed\n  was %s\n  is  %s\n%s", name, line->hex, hex,
                       difference_describe(line->hex, hex));
}

void expect_both(const char *kind, const char *variant, struct bytes *written, struct bytes *again)
{
        char first[LINE_BYTES], second[LINE_BYTES];

        expect_bytes(kind, variant, written);
        if (strcmp(format_hex(written, first), format_hex(again, second)) != 0)
                REPORT("the reader refuses or changes %s %s\n  written %s\n  read    %s", kind, variant, first, second);
        bytes_done(written);
        bytes_done(again);
}

static bool has_kind(const char *kind)
{
        for (size_t i = 0; i < line_count; i++)
                if (strcspn(lines[i].name, " ") == strlen(kind) && strncmp(lines[i].name, kind, strlen(kind)) == 0)
                        return true;
        return false;
}

void expect_kinds(const char *header, const char *start, const char *except)
{
        struct enum_value values[ENUM_VALUES_MAX];
        size_t count = enum_read(header, start, values);

        for (size_t i = 0; i < count; i++)
                if (!has_kind(values[i].name) && !(except && strcmp(values[i].name, except) == 0))
                        REPORT("%s of %s has no line", values[i].name, header);
}

void formats_close(void)
{
        for (size_t i = 0; i < line_count; i++) {
                if (!lines[i].has_sample)
                        REPORT("the line %s has no sample", lines[i].name);
                free(lines[i].name);
        }
        ck_assert_msg(fault_count == 0, "%s does not fit this tree: see tests/formats/README.md", file_path);
}

struct holder_view sample_holder(const char *state)
{
        static struct bytes bytes;
        struct holder holder = { .note = "note", .host = "host", .unit = "unit", .pid = 99 };

        (void)snprintf(holder.state, sizeof(holder.state), "%s", state);
        bytes_clear(&bytes);
        holder_put(&bytes, &holder);
        return (struct holder_view){ .data = bytes.data, .size = (uint16_t)bytes.size };
}
