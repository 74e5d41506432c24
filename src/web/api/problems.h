/* problems.h - the list of problems: /v1/problems, and its metrics. */
#pragma once

#include "base/bytes.h"
#include "web/http/server.h"

struct problems;

void problems_answer(struct server_request *request);
void problems_put_metrics(struct bytes *out, const struct problems *problems);
