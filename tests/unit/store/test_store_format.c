/* The first change of the tables. The two files that know them are compiled here with a version that is one higher, and
 * open what the versions before have written. */
#include "store/schema.h"

#undef STORE_SCHEMA_VERSION
#define STORE_SCHEMA_VERSION 3
#undef SCHEMA_TABLES_VERSION
#define SCHEMA_TABLES_VERSION STORE_SCHEMA_VERSION

#include <check.h>
#include <errno.h>
#include <sqlite3.h>

/* The new version has no text in the table of steps: its step is here. */
static int run_step(sqlite3 *handle, const char *sql, int (*row)(void *, int, char **, char **), void *context,
                    char **words)
{
        return sqlite3_exec(handle, sql ? sql : "ALTER TABLE meta ADD COLUMN configuration BLOB", row, context, words);
}

#define sqlite3_exec run_step
#include "store/schema.c"
#undef sqlite3_exec
#include "store/inspect.c"

#include "unit/store_kit.h"

/* All statements read the column that the version before does not have. */
static void make_old_database(void)
{
        run_sql("PRAGMA journal_mode = WAL");
        run_sql(steps[0]);
        run_sql("ALTER TABLE meta DROP COLUMN configuration; PRAGMA user_version = 1;"
                "INSERT INTO meta (one, incarnation, name) VALUES (1, '11111111-2222-3333-4444-555555555555', '" NODE
                "')");
}

FIXTURE(make_directory, remove_directory)

TEST(database_of_the_version_before_is_opened_and_upgraded)
{
        struct loaded loaded = {};

        make_old_database();
        store_close(open_and_load(&loaded));
        ck_assert_str_eq(loaded.content.identity.name, NODE);
        /* The next start finds the new version. */
        store_close(open_and_load(&loaded));
}

TEST(database_of_the_version_before_is_refused_when_it_is_of_another_node)
{
        make_old_database();
        assert_refused("beta", -EPERM, "is the database of node 'alpha', not of 'beta'");
}

TEST(backup_of_the_version_before_is_restored)
{
        struct loaded loaded = {};
        struct store *store = NULL;
        char from[128], to[128];

        make_old_database();
        run_sql("PRAGMA journal_mode = DELETE; PRAGMA application_id = 0x644c6342");
        ck_assert_int_eq(rename(path_of("dlock.db", from), path_of("backup.db", to)), 0);
        ck_assert_msg(open_restored("backup.db", &store) == 0, "%s", error);
        ck_assert_msg(load(store, &loaded) == 0, "%s", error);
        ck_assert_int_eq(store_restore_close(store, false, error), 0);
}
