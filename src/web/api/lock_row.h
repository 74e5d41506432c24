/* lock_row.h - what the API says about a holder or a waiter, beyond the JSON of dlockctl. */
#pragma once

#include "report/json.h"

/* Adds what the user, the client id and the unit mean, so that the dashboard need not parse them. Returns object. */
struct json_object *lock_row_explain(struct json_object *object, const struct dlock_row *row);
