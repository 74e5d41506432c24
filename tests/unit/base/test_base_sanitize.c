/* What people see of the texts of others. */
#include <check.h>
#include <stdio.h>
#include <string.h>

#include "base/diag.h"
#include "base/name.h"
#include "base/sanitize.h"
#include "unit/suite.h"

static const char *const texts[][2] = {
        { "", "" },
        { "/srv is not a mountpoint", "/srv is not a mountpoint" },
        { "\xc3\xa4\xe2\x82\xac\xf0\x9f\x94\x92", "\xc3\xa4\xe2\x82\xac\xf0\x9f\x94\x92" },
        { "a\tb\033[31m\x7f\n", "a?b?[31m??" },
        { "\xc2\x85x", "?x" },
        { "cut \xe2\x82", "cut ??" },
        { "job/\u202ekcabllor\u2066", "job/?kcabllor?" },
        { "d\u200bb\u00ad\ufeff\u2028\U000e0041", "d?b????" },
        /* A joiner is invisible behind ASCII, and part of an emoji or of a word in Persian. */
        { "db\u200d \U0001f468\u200d\U0001f469 \u2764\ufe0f", "db? \U0001f468\u200d\U0001f469 \u2764\ufe0f" },
};

TEST_LOOP(hidden_characters_become_question_marks, 0, sizeof(texts) / sizeof(texts[0]))
{
        char text[64];

        (void)snprintf(text, sizeof(text), "%s", texts[_i][0]);
        sanitize_text(text);
        ck_assert_str_eq(text, texts[_i][1]);
        ck_assert(name_is_clean_utf8(text, strlen(text)));
}

static char said[128];

static void keep(enum diag_level level, const char *text, const struct diag_field *fields, size_t count)
{
        (void)level;
        (void)fields;
        (void)count;
        (void)snprintf(said, sizeof(said), "%s", text);
}

TEST(messages_have_plain_texts_only)
{
        diag_set_sink(keep);
        diag_info("preempt %s by ann", "a\u202eb\u200b");
        diag_set_sink(NULL);
        ck_assert_str_eq(said, "preempt a?b? by ann");
}
