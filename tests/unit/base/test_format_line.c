/* format/line: answers that are lines of text. */
#include "format/line.h"

#include <string.h>

#include "unit/suite.h"

TEST(printf_appends_a_text_of_any_length)
{
        struct bytes text = { 0 };

        line_printf(&text, "%d\t", 7);
        line_printf(&text, "%5000s\n", "x");
        ck_assert_uint_eq(text.size, 5003);
        ck_assert_mem_eq(text.data, "7\t ", 3);
        ck_assert_mem_eq(text.data + 5001, "x\n", 2);
        bytes_done(&text);
}

TEST(fields_are_read_in_order_and_may_be_empty)
{
        const char *text = "7\ta b\t\t-\tlater\nnext\n";
        struct line line;
        char field[4];

        ck_assert(line_next(&text, '\t', &line));
        ck_assert_uint_eq(line_read_number(&line), 7);
        line_read_text(&line, field, sizeof(field));
        ck_assert_str_eq(field, "a b");
        line_read_text(&line, field, sizeof(field));
        ck_assert_str_eq(field, "");
        line_read_optional(&line, field, sizeof(field));
        ck_assert_str_eq(field, "");
        ck_assert(line_has_field(&line));
        ck_assert_str_eq(text, "next\n");
}

TEST(a_line_needs_its_newline)
{
        const char *none = NULL, *cut = "1 2";
        struct line line;

        ck_assert(!line_next(&none, ' ', &line));
        ck_assert(!line_next(&cut, ' ', &line));
}

TEST_LOOP(a_missing_or_malformed_field_makes_the_line_bad, 0, 4)
{
        const char *text = (const char *[]){ "abc\n1\n", "abcd 1\n", "abc x\n", "abc \n" }[_i];
        struct line line;
        char field[4];

        ck_assert(line_next(&text, ' ', &line));
        line_read_text(&line, field, sizeof(field));
        ck_assert_uint_eq(line_read_number(&line), 0);
        ck_assert(line.bad);
}
