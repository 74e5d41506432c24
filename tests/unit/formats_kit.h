/* formats_kit.h - compares samples with the bytes in a file of tests/formats.
 *
 * A round trip passes whatever the order of the fields, so each sample is compared with its line. That checks the
 * writer. The test then reads these bytes and writes the result again. That checks the reader.
 *
 * Give each field of a sample another value. Any two flags of one byte must differ in some sample. */
#pragma once

#include "base/bytes.h"
#include "base/cleanup.h"
#include "base/holder.h"
#include "unit/suite.h"

/* A lock name, a client id or a principal. */
#define TEXT(literal) { .size = sizeof(literal) - 1, .text = literal }
/* An id, a digest or a voucher, by its first bytes. */
#define BYTES(...)                       \
        {                                \
                .bytes = { __VA_ARGS__ } \
        }
/* Two further locks. They sort after all names of the samples. */
#define FURTHER { .data = (const uint8_t *)"\1y\2zz", .size = 5, .count = 2 }
#define DUE_TIMES .before_wall_ms = 41000, .due_wall_ms = 42000, .now_wall_ms = 43000, .next_wall_ms = 44000

/* The path is relative to the top of the tree. */
void formats_open(const char *path);
/* Prints the line of these bytes if the file lacks it. The variant may be empty. */
void expect_bytes(const char *kind, const char *variant, const struct bytes *written);
/* The same, and again must equal written. Frees both. */
void expect_both(const char *kind, const char *variant, struct bytes *written, struct bytes *again);
/* Each value of this enum must be the first word of a line. except may be NULL. */
void expect_kinds(const char *header, const char *start, const char *except);
/* Fails if something differed, or if a line had no sample. */
void formats_close(void);

/* Pins the numbers of some values of an enum. */
#define EXPECT_NUMBERS(what, ...)   \
        expect_bytes(               \
                "numbers of", what, \
                &(struct bytes){ .data = (uint8_t[]){ __VA_ARGS__ }, .size = sizeof((uint8_t[]){ __VA_ARGS__ }) })

/* A holder with all other fields set. The state may be empty. The view is valid until the next call. */
struct holder_view sample_holder(const char *state);
