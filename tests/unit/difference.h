/* difference.h - a failed comparison says where its two sides first differ.
 *
 * check prints two texts whole, and only the first 64 bytes of two buffers. So this replaces two of its assertions. */
#pragma once

#include <check.h>
#include <stddef.h>

/* Describes the first difference of two unequal texts, in three lines. The result is valid until the next call. */
const char *difference_describe(const char *left, const char *right);

void difference_compare_texts(const char *file, int line, const char *source, const char *left, const char *right);
void difference_compare_bytes(const char *file, int line, const char *source, const void *left, const void *right,
                              size_t size);

#undef ck_assert_str_eq
#define ck_assert_str_eq(left, right) difference_compare_texts(__FILE__, __LINE__, #left " == " #right, left, right)
#undef ck_assert_mem_eq
#define ck_assert_mem_eq(left, right, size) \
        difference_compare_bytes(__FILE__, __LINE__, #left " == " #right, left, right, size)
