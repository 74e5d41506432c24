/* sandbox.h - runs scripts. No other file uses Lua.
 *
 * Each run has a new state, with limits for memory, instructions and processor time. The state has only the functions
 * that sandbox.c names. None of them catches an error, so every error ends the script.
 *
 * Making a state takes far longer than a script of a lock library. So each state begins at the same address, and its
 * bytes are copied before the script first runs. Later runs begin with a copy of that image. */
#pragma once

#include "redis/command.h"

/* False: the text is no Lua, and the reply says why. */
bool sandbox_compile(struct word text, struct reply *reply);
/* Runs call->script on the copies of its keys. If the reply is an error, the copies must be dropped. */
void sandbox_run(struct call *call);
