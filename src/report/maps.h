/* maps.h - whether the members have equal maps of locks, as the answering node sees it. */
#pragma once

#include "report/members.h"

/* The entry at which the voters were last seen to have the map of this node. 0: not seen yet. */
uint64_t maps_equal_index(const struct members *members, const char *node);
/* A phrase: "equal at entry 12 on 3 of 3 nodes". */
const char *maps_describe(const struct members *members, const char *node);
