/* script.h - the scripts that the gateway remembers, by their SHA-1. */
#pragma once

#include "redis/resp.h"

/* It lives until it is forgotten, and no command has a reference to it. */
struct script {
        unsigned references;
        struct arena_image *image; /* of sandbox.c, for free(3); NULL: it has none */
        char digest[41];
        size_t size;
        char text[];
};

/* Remembers a script, and returns a reference. NULL: it is too long or no Lua, and the reply says so. */
struct script *script_load(struct word text, struct reply *reply);
/* Returns a reference. NULL: the script is not known. */
struct script *script_find(struct word digest);
/* Accepts NULL; returns NULL. */
struct script *script_unref(struct script *script);
void scripts_forget(void);
