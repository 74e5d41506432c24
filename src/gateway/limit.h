/* limit.h - what gateways share when they meet a limit. */
#pragma once

#include <stdbool.h>
#include <stddef.h>

/* A shell allows 1,024 descriptors, and a process may raise that limit. Returns how many it may now have. */
size_t gateway_raise_descriptors(void);
/* True once a minute for each kind of refusal, so that a flood leaves few lines. The address of kind tells it apart. */
bool gateway_may_log(const char *kind);
