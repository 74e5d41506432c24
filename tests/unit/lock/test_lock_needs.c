/* lock/needs: the records of what services and jobs use, and the list that follows from them (ADD-ONS.md J3, J5). */
#include <check.h>
#include <string.h>

#include "base/phrase.h"
#include "lock/needs_list.h"
#include "unit/lock_kit.h"
#include "unit/suite.h"

static const struct lock_job_hosts three_hosts = {
        .count = 3,
        .all = { { .name = "web1", .has_timer = true },
                 { .name = "web2", .has_timer = true },
                 { .name = "web3", .has_timer = true } },
};

static bool parse(const char *text, struct needs_record *ret_record)
{
        return needs_record_parse((const uint8_t *)text, strlen(text), ret_record);
}

/* The change passes through its bytes, as on each node. */
static void store(const char *lock, const char *record)
{
        struct lock_needs_change change = { .lock = name_of(lock), .by = principal_of("uid:0") }, copy;
        _cleanup_(bytes_done) struct bytes body = { 0 };

        ck_assert(parse(record, &change.record));
        lock_needs_change_put(&body, &change);
        ck_assert(lock_needs_change_get(body.data, body.size, &copy));
        lock_table_apply_needs(table, &(struct lock_moment){ .index = index_next++ }, &copy);
}

static void set_names(const char *host, const char *names)
{
        store("job", phrase("host\t%s\t1\t%s", host, names));
}

/* Returns a text such as " web2:DB web3:", in which a host without a name has missed a deploy. */
static const char *list_barred(const struct lock_job_hosts *hosts)
{
        const struct lock_name lock = name_of("job");
        const struct lock_needs_list list = lock_needs_derive_list(table, &lock, hosts);
        struct lock_needs_lack lack;
        char *text = "";

        for (size_t i = 0; i < hosts->count; i++)
                if (lock_needs_find_lack(table, &lock, &list, &hosts->all[i], &lack))
                        phrase_add(&text, " %s:%s", hosts->all[i].name, lack.name);
        return text;
}

static const char *get_names_of_work(const char *lock)
{
        const struct lock_name name = name_of(lock);

        return lock_needs_derive_list(table, &name, &(struct lock_job_hosts){ .count = 0 }).names.names;
}

FIXTURE(lock_setup, lock_teardown)

static const struct {
        const char *changed, *barred_after_one, *barred_after_two;
} rollouts[] = {
        { "A DB Z", " web2:Z web3:Z", " web3:Z" }, /* a variable is added */
        { "A", " web1:DB", " web1:DB web2:DB" },   /* removed */
        { "A BASE", " web1:DB", " web3:BASE" },    /* renamed */
        { "W X Y", " web1:A", " web3:W" },         /* replaced */
        { "", " web1:A", " web1:A web2:A" },       /* the file is gone */
};

TEST_LOOP(a_change_host_by_host_always_leaves_a_host_that_runs_the_job, 0, ARRAY_SIZE(rollouts))
{
        set_names("web1", "A DB");
        set_names("web2", "A DB");
        set_names("web3", "A DB");
        ck_assert_str_eq(list_barred(&three_hosts), "");
        set_names("web1", rollouts[_i].changed);
        ck_assert_str_eq(list_barred(&three_hosts), rollouts[_i].barred_after_one);
        set_names("web2", rollouts[_i].changed);
        ck_assert_str_eq(list_barred(&three_hosts), rollouts[_i].barred_after_two);
        set_names("web3", rollouts[_i].changed);
        ck_assert_str_eq(list_barred(&three_hosts), "");
}

TEST(the_first_host_is_barred_if_it_never_gets_the_file)
{
        set_names("web1", "");
        set_names("web2", "DB");
        ck_assert_str_eq(list_barred(&three_hosts), " web1:DB");
}

TEST(a_host_with_a_typo_stays_barred_while_the_others_change)
{
        set_names("web1", "DB");
        set_names("web2", "DB");
        set_names("web3", "DBB");
        set_names("web1", "CACHE DB");
        ck_assert_str_eq(list_barred(&three_hosts), " web2:CACHE web3:CACHE");
        set_names("web2", "CACHE DB");
        ck_assert_str_eq(list_barred(&three_hosts), " web3:CACHE");
        set_names("web1", "DB");
        set_names("web2", "DB");
        ck_assert_str_eq(list_barred(&three_hosts), " web3:DB");
}

TEST(an_edition_can_be_as_high_as_an_index_of_the_log)
{
        store("job", "work\tweb1\t5000000000\t");
        store("job", "host\tweb1\t5000000000\t");
        set_names("web2", "");
        ck_assert_str_eq(list_barred(&three_hosts), " web2:");
}

TEST(the_record_of_a_host_without_the_timer_bars_nobody)
{
        struct lock_job_hosts hosts = three_hosts;

        set_names("former", "DB OLD");
        set_names("web1", "DB");
        set_names("web2", "DB MORE");
        hosts.all[1].has_timer = false;
        ck_assert_str_eq(list_barred(&hosts), "");
}

TEST(a_host_with_another_edition_is_barred_until_the_edition_is_forgotten)
{
        set_names("web1", "DB");
        set_names("web2", "OTHER");
        store("job", "host\tweb1\t2\tDB");
        store("job", "host\tweb3\t1\tDB");
        store("job", "work\tweb1\t2\t");
        ck_assert_str_eq(list_barred(&three_hosts), " web2:DB web3:");
        store("job", "work\tweb3\t0\t");
        ck_assert_str_eq(list_barred(&three_hosts), " web2:DB");
}

TEST(the_records_and_their_order_survive_a_restart)
{
        store("shop", "work\tweb1\t0\tsrv.mount");
        store("shop", "work\tweb2\t0\tsrv.mount worker@1.service");
        store("shop/x", "work\tweb2\t0\tother.mount");
        store("gone", "work\tweb2\t0\tother.mount");
        store("gone", "work\tweb1\t0\t");
        set_names("web2", "B");
        set_names("web1", "A");

        const uint64_t sum = lock_table_sum(table);

        restart();
        ck_assert_uint_eq(lock_table_sum(table), sum);
        ck_assert_str_eq(get_names_of_work("shop"), "srv.mount worker@1.service");
        ck_assert_str_eq(get_names_of_work("gone"), "");
        ck_assert_str_eq(list_barred(&three_hosts), " web1:B");

        /* The stored row must be deleted too. */
        struct lock_image image = { 0 };

        store("shop", "work\tweb1\t0\t");
        ck_assert(lock_table_take_image(table, &image) && image.deleted);
        ck_assert_str_eq(get_names_of_work("shop/x"), "other.mount");
        bytes_done(&image.body);
}

TEST(a_full_table_takes_changes_but_no_new_record)
{
        struct lock_needs_change change = { .record = { .kind = NEEDS_OF_WORK, .host = "web1", .names = "a.mount" } };

        for (unsigned i = 0; i <= LIMIT_NEEDS; i++) {
                change.lock.size = (uint8_t)snprintf(change.lock.text, sizeof(change.lock.text), "%u", i);
                lock_table_apply_needs(table, &(struct lock_moment){ .index = index_next++ }, &change);
        }
        ck_assert(!lock_table_has_capacity_for_needs(table, &change));
        ck_assert_str_eq(get_names_of_work(change.lock.text), "");
        store("0", "work\tweb1\t0\tb.mount");
        ck_assert_str_eq(get_names_of_work("0"), "b.mount");
        store("0", "work\tweb1\t0\t");
        ck_assert(lock_table_has_capacity_for_needs(table, &change));
}

TEST(a_record_has_only_one_spelling)
{
        static const char *const malformed[] = {
                "",
                "host\tweb1\t1",
                "host\t\t1\tA",
                "guest\tweb1\t1\tA",
                "host\tweb1\t9223372036854775808\tA",
                "host\tweb1\t1\tB A",
                "host\tweb1\t1\tA A",
                "host\tweb1\t1\tA  B",
                "host\tweb1\t1\tA ",
                "host\tweb1\t1\t A",
                "host\tweb1\t1\tA\tB",
                "host\tweb1\t1\tA\nB",
                "host\tweb1\t1\tA\033",
        };
        struct needs_record record;

        for (size_t i = 0; i < ARRAY_SIZE(malformed); i++)
                ck_assert_msg(!parse(malformed[i], &record), "accepted: %s", malformed[i]);
}

/* The model is a set of bits. One name begins another, and the order of the additions is random. */
TEST(a_list_of_names_behaves_like_a_set)
{
        static const char *const all[] = { "A", "AB", "B", "B_1", "a", "z.mount" };
        char names[LIMIT_NEEDS_NAMES_BYTES + 1] = "", lack[LIMIT_UNIT_BYTES + 1];
        unsigned set = 0, seed = 1;

        for (int step = 0; step < 500; step++) {
                const size_t i = (size_t)rand_r(&seed) % ARRAY_SIZE(all);
                char *expected = "";

                if (rand_r(&seed) % 2) {
                        ck_assert(needs_add_name(names, all[i]));
                        set |= 1U << i;
                } else {
                        needs_remove_name(names, all[i]);
                        set &= ~(1U << i);
                }
                for (size_t each = 0; each < ARRAY_SIZE(all); each++)
                        if (set & 1U << each)
                                phrase_join(&expected, " ", all[each]);
                ck_assert_str_eq(names, expected);
                ck_assert(needs_find_lack("AB a", names, lack) == ((set & 0b10010) != 0b10010));
        }
}
