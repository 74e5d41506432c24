/* format/: the names and files of services. After an upgrade, old and new programs read each other's bytes. */
#include <string.h>

#include "base/cleanup.h"
#include "format/hold_record.h"
#include "format/mark.h"
#include "unit/suite.h"

#define RECORD                                            \
        "a /lock\nill-0123 7 9900 500 8\napp.target -\n"  \
        "wg.service /wg.service +by-command +no-daemon\n" \
        "app.service /system.slice/app.service +by-command\n"

static FILE *open_text(const char *text)
{
        FILE *file = tmpfile();

        ck_assert(file && fputs(text, file) >= 0 && fseek(file, 0, SEEK_SET) == 0);
        return file;
}

TEST(a_hold_unit_names_its_service)
{
        static const char *const others[] = {
                "", "dlock-hold@", "dlock-hold@.service", "dlock-hold@a.scope", "dlock-hold-boot@a.service", "a.service"
        };
        char unit[HOLD_UNIT_BYTES], service[HOLD_UNIT_BYTES];

        ck_assert_str_eq(hold_unit_format("pg@15.2", unit), "dlock-hold@pg@15.2.service");
        ck_assert(hold_unit_parse(unit, service) && hold_unit_parse(unit, NULL));
        ck_assert_str_eq(service, "pg@15.2");
        for (size_t i = 0; i < ARRAY_SIZE(others); i++)
                ck_assert_msg(!hold_unit_parse(others[i], service), "%s", others[i]);
}

TEST(a_doubted_unit_is_no_hold_unit_at_any_length)
{
        char unit[HOLD_UNIT_BYTES] = "dlock-hold@a.service";

        hold_unit_doubt(unit);
        ck_assert_str_eq(unit, "dlock-hold@a.service?");
        ck_assert(hold_unit_is_claimed(unit) && !hold_unit_parse(unit, NULL) && !hold_unit_is_claimed("dlock-hold"));
        (void)snprintf(unit, sizeof(unit), "dlock-hold@%0236d.service", 0);
        ck_assert(strlen(unit) == LIMIT_UNIT_BYTES && hold_unit_parse(unit, NULL));
        hold_unit_doubt(unit);
        ck_assert(strlen(unit) == LIMIT_UNIT_BYTES && !hold_unit_parse(unit, NULL));
        (void)strcpy(unit + LIMIT_UNIT_BYTES - 2, "\xc3\xa4");
        hold_unit_doubt(unit);
        ck_assert_str_eq(unit + LIMIT_UNIT_BYTES - 2, "?");
}

TEST(the_files_keep_their_paths)
{
        ck_assert_str_eq(HOLD_RECORD_PATH, "/run/dlock-hold/dlock-hold@%s.hold");
        ck_assert_str_eq(HOLD_RECORD_GATE, "/run/dlock-hold/dlock-hold@%s.gate");
        ck_assert_str_eq(MARK_DIRECTORY "/a" MARK_STATE, "/run/dlock-check/a.state");
}

TEST(a_record_is_written_as_it_was_read)
{
        char text[sizeof(RECORD) + 1] = "";
        _cleanup_fclose_ FILE *in = open_text(RECORD), *out = fmemopen(text, sizeof(text), "w");
        struct hold_record record;
        struct hold_record_unit units[4];
        size_t count = 0;

        ck_assert(hold_record_read(in, &record));
        ck_assert(record.token == 7 && record.deadline_ms == 9900 && record.margin_ms == 500 && record.session == 8);
        hold_record_write(out, &record);
        while (count < ARRAY_SIZE(units) && hold_record_read_unit(in, &units[count]))
                hold_record_write_unit(out, &units[count++]);
        ck_assert(count == 3 && !*units[0].cgroup && !units[0].by_command && units[1].no_daemon);
        ck_assert(units[2].by_command && !units[2].no_daemon && fflush(out) == 0);
        ck_assert_str_eq(text, RECORD);
}

TEST(a_record_may_lack_the_session_but_nothing_else)
{
        static const char *const damaged[] = { "", "a\n", "\nme 1 2 3 4\n", "a\nme 1 2 3\n", "a\nme 1 x 3 4\n" };
        _cleanup_fclose_ FILE *sound = open_text("a\nme 1 3 2 0\nhalf\nb.service /b\n");
        struct hold_record record;
        struct hold_record_unit unit;

        ck_assert(hold_record_read(sound, &record) && hold_record_read_unit(sound, &unit));
        ck_assert_str_eq(unit.name, "b.service");
        for (size_t i = 0; i < ARRAY_SIZE(damaged); i++) {
                _cleanup_fclose_ FILE *file = open_text(damaged[i]);

                ck_assert_msg(!hold_record_read(file, &record), "%s", damaged[i]);
        }
}

TEST(the_second_line_of_a_mark_has_its_kind)
{
        static const char *const texts[] = { [MARK_KIND_PLAIN] = "down\n",
                                             [MARK_KIND_PART] = "down\npart\n",
                                             [MARK_KIND_DOWN] = "down\ndown\n" };
        char text[MARK_BYTES];

        for (enum mark_kind kind = 0; kind < ARRAY_SIZE(texts); kind++) {
                struct mark mark = mark_parse(texts[kind]);

                ck_assert_str_eq(mark_format("down", kind, text), texts[kind]);
                ck_assert(mark.kind == kind && strcmp(mark.reason, "down") == 0);
        }
}

TEST(the_reason_of_a_mark_is_clean_and_limited)
{
        char text[MARK_BYTES];
        struct mark mark = mark_parse("new \xff disk\n");

        ck_assert_str_eq(mark.reason, "new ");
        (void)snprintf(text, sizeof(text), "%0254d\xc3\xa4\n", 0);
        mark = mark_parse(text);
        ck_assert_uint_eq(strlen(mark.reason), 254);
}
