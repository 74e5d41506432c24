/* reload_kit.h - random requests and entries about the records in the table of lock_kit.h. */
#pragma once

#include "unit/lock_kit.h"

#define WALL_MS UINT64_C(1800000000000)
#define ONE_OF(...) ((const uint64_t[]){ __VA_ARGS__ }[pick(sizeof((uint64_t[]){ __VA_ARGS__ }) / sizeof(uint64_t))])

/* The seed also chooses how many names and users there are, and which kinds are left out. */
void pick_seed(unsigned seed);
/* A number below count. */
unsigned pick(uint64_t count);
enum lock_change_kind pick_kind(void);
/* The request may be malformed. It borrows holder. */
struct lock_request pick_request(enum lock_change_kind kind, unsigned level, uint64_t now_ms, struct bytes *holder);
/* False: the table has no record for an entry of this kind. */
bool pick_leaders_change(enum lock_change_kind kind, struct lock_change *ret_change);
