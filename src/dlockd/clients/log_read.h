/* log_read.h - reads a page of the log from the store, for a client's request.
 *
 * The store reads in another thread. Its result comes to connection_history (clients.h), which finds the request again.
 * During the read, the request may be freed only together with its connection. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

struct connection_table;
struct waiting;

/* Begins the read for a HISTORY request. When it ends, the request is answered and freed. */
void log_read_for_history(const struct waiting *waiting);
/* Begins a read for a PREVIEW request. The result goes to rules_take_log. */
void log_read_for_preview(const struct waiting *waiting, uint64_t after_index);
/* Returns true from log_read_for_history until the next read ends, which may also be one for a preview. This serves
 * only for fairness: the store can take any number of reads. The end of a read always asks for another iteration. */
bool log_read_is_busy(const struct connection_table *table);
