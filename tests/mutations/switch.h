/* switch.h - bugs on purpose, of which a run has one (README.md). plant.py puts them into copies of the
 * source. */
#pragma once

#include <stdbool.h>

struct mutation {
        const char *name;
        volatile bool on;
};

/* All of a program are together in one section, where switch.c finds them. */
#define MUTATION(id) static struct mutation mutation_##id __attribute__((section("mutations"), used)) = { .name = #id };
