/* Texts as values: base/phrase.h. */
#include <errno.h>
#include <string.h>

#include "base/phrase.h"
#include "unit/suite.h"

TEST(a_phrase_has_no_size_limit)
{
        PHRASE_SCOPE;

        ck_assert_str_eq(phrase("%s has %d", "db", 7), "db has 7");
        ck_assert_uint_eq(strlen(phrase("%1000000s", "x")), 1000000);
}

TEST(a_list_has_separators_only_between_its_items)
{
        PHRASE_SCOPE;
        char *list = "";

        ck_assert_str_eq(phrase_join(&list, ", ", "web1"), "web1");
        ck_assert_str_eq(phrase_join(&list, ", ", "web2"), "web1, web2");
        ck_assert_str_eq(phrase_add(&list, " and %d more", 3), "web1, web2 and 3 more");
}

TEST(a_text_can_be_appended_to_itself)
{
        PHRASE_SCOPE;
        char *text = phrase("ab");
        const char *former = text;

        for (int i = 0; i < 3; i++)
                phrase_add(&text, "%s", text);
        ck_assert_str_eq(text, "abababababababab");
        ck_assert_str_eq(former, "ab");
}

/* Each move leaves a copy behind, so a move for each letter would take much memory. */
TEST(a_growing_text_seldom_moves)
{
        PHRASE_SCOPE;
        char *text = "";
        int moves = 0;

        for (int i = 0; i < 10000; i++) {
                const char *former = text;

                moves += phrase_add(&text, "x") != former;
        }
        ck_assert_uint_eq(strspn(text, "x"), 10000);
        ck_assert_int_lt(moves, 20);
}

static void make_scoped_phrases(void)
{
        PHRASE_SCOPE;

        ck_assert_str_eq(phrase("%s!", phrase("inner")), "inner!");
}

TEST(a_scope_frees_its_own_phrases_and_no_others)
{
        PHRASE_SCOPE;
        const char *outer = phrase("outer");
        const void *newest = phrase_scope_begin();

        make_scoped_phrases();
        ck_assert_ptr_eq(phrase_scope_begin(), newest);
        ck_assert_str_eq(outer, "outer");
}

static void *find_newest_of_thread(void *ret_newest)
{
        make_scoped_phrases();
        *(void **)ret_newest = phrase_scope_begin();
        return NULL;
}

TEST(each_thread_has_its_own_phrases)
{
        PHRASE_SCOPE;
        void *newest = phrase("main");
        pthread_t thread;

        ck_assert_int_eq(pthread_create(&thread, NULL, find_newest_of_thread, &newest), 0);
        ck_assert_int_eq(pthread_join(thread, NULL), 0);
        ck_assert_ptr_null(newest);
}

TEST(a_phrase_leaves_errno_for_the_message_around_it)
{
        PHRASE_SCOPE;
        int error;

        errno = ENOSPC;
        (void)phrase("%1000000s", "x");
        error = errno;
        ck_assert_int_eq(error, ENOSPC);
}
