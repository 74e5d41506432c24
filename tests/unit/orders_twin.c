#include "unit/orders_twin.h"

#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "unit/lock_kit.h"

/* What the disk of each has: the first table, the twin. */
static struct row {
        enum lock_image_kind kind;
        char key[LIMIT_LOCK_NAME_BYTES + 1], label[LIMIT_LOCK_NAME_BYTES + 1];
        uint64_t number;
        size_t size;
        uint8_t body[1024];
} *rows[2];
static size_t row_count[2], row_capacity[2];
static struct lock_table *twin;

void twin_forget(void)
{
        row_count[0] = row_count[1] = 0;
        twin = lock_table_free(twin);
}

void twin_apply(const struct lock_moment *moment, const struct lock_change *change)
{
        if (twin)
                lock_table_apply(twin, moment, change);
}

static void write_row(unsigned disk, const struct lock_image *image)
{
        size_t i = 0;

        while (i < row_count[disk] && (rows[disk][i].kind != image->kind || strcmp(rows[disk][i].key, image->key) != 0))
                i++;
        if (image->deleted) {
                ck_assert_uint_lt(i, row_count[disk]);
                rows[disk][i] = rows[disk][--row_count[disk]];
                return;
        }
        if (i == row_count[disk] && ++row_count[disk] > row_capacity[disk])
                rows[disk] = realloc(rows[disk], (row_capacity[disk] = 2 * row_count[disk]) * sizeof(struct row));
        rows[disk][i].kind = image->kind;
        (void)strcpy(rows[disk][i].key, image->key);
        (void)strcpy(rows[disk][i].label, image->label);
        rows[disk][i].number = image->number;
        rows[disk][i].size = image->body.size;
        ck_assert_uint_le(image->body.size, sizeof(rows[disk][i].body));
        memcpy(rows[disk][i].body, image->body.data, image->body.size);
}

static void write_all(unsigned disk, struct lock_table *from)
{
        struct lock_image image = { .kind = LOCK_IMAGE_LOCK };

        while (lock_table_take_image(from, &image))
                write_row(disk, &image);
        bytes_done(&image.body);
}

void twin_renew(void)
{
        write_all(0, table);
        if (twin) {
                write_all(1, twin);
                ck_assert_uint_eq(row_count[0], row_count[1]);
                for (size_t i = 0; i < row_count[0]; i++) {
                        size_t j = 0;

                        while (j < row_count[1] &&
                               (rows[1][j].kind != rows[0][i].kind || strcmp(rows[1][j].key, rows[0][i].key) != 0))
                                j++;
                        ck_assert_uint_lt(j, row_count[1]);
                        ck_assert_uint_eq(rows[0][i].size, rows[1][j].size);
                        ck_assert(memcmp(rows[0][i].body, rows[1][j].body, rows[0][i].size) == 0);
                }
                lock_table_free(twin);
        }
        twin = lock_table_new();
        free(rows[1]);
        rows[1] = malloc((row_capacity[1] = row_count[1] = row_count[0]) * sizeof(struct row));
        if (row_count[0] > 0)
                memcpy(rows[1], rows[0], row_count[0] * sizeof(struct row));
        for (size_t i = 0; i < row_count[0]; i++)
                ck_assert(lock_table_load(twin, rows[0][i].kind, rows[0][i].key, rows[0][i].label, rows[0][i].number,
                                          rows[0][i].body, rows[0][i].size));
        ck_assert(lock_table_load_finish(twin));
}
