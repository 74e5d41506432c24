/* lock_info.h - Terraform's description of a holder. It is stored in the note of the lock. */
#pragma once

#include <stdbool.h>

#include "dlock.h"

struct json_object;

/* Writes what fits of the lock info that Terraform has sent. False: it has no ID. */
bool lock_info_write(const char *body, char note[DLOCK_NOTE_MAX + 1]);
/* Both have the same ID. */
bool lock_info_is_same(const char *note, const char *other);
/* The lock info of a hold, as Terraform reads it. Somebody else may have written the note. state: the name of the
 * state. */
struct json_object *lock_info_read(const struct dlock_row *row, const char *state);
