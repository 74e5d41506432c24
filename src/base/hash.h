/* hash.h - a quick 32-bit hash that notices damage. It does not resist forgery.
 *
 * Its values are stored and compared between nodes. So they never change, and are equal on all processors.
 * Each step is a bijection, so one flipped bit always changes the result. Begin with 0, or with an earlier result. */
#pragma once

#include <stddef.h>
#include <stdint.h>

uint32_t hash_number(uint32_t hash, uint64_t number);
uint32_t hash_bytes(uint32_t hash, const void *data, size_t size);
uint32_t hash_text(uint32_t hash, const char *text);
/* The hash of one row of the base snapshot. */
uint32_t hash_row(unsigned table, const char *key, const char *label, uint64_t number, const void *body, size_t size);
