/* backup.h - backups that clients take from this node, piece by piece.
 *
 * A backup belongs to the connection that asked for it and ends with it; the store
 * has the file. The answers go to the connection's waiting request. */
#pragma once

#include "base/bytes.h"
#include "dlockd/daemon.h"
#include "wire/wire.h"

/* Reserves a backup for the connection, until backup_forget. False: the node has too many. */
bool backup_begin(struct daemon *daemon, uint64_t connection);
/* Tells the store to make the copy. connection_backup gets the result and the tag. */
void backup_make(struct daemon *daemon, uint64_t connection, uint64_t tag);
/* Reads a piece, which connection_backup gets. False: the connection has no such backup. */
bool backup_read(struct daemon *daemon, uint64_t connection, const struct wire_request *request, uint64_t tag);

/* Turns the store's answer into the piece for the client, without its tag. If the read failed, event is NULL and why
 * has the reason. A backup whose connection is gone is deleted. False: the connection has no backup any more. */
bool backup_piece(struct daemon *daemon, const struct read_request *read, const struct store_event *event,
                  const char *why, struct wire_piece *ret_piece);

/* The connection is gone, or wants no backup any more. */
void backup_forget(struct daemon *daemon, uint64_t connection);
/* Drops idle backups. */
void backup_tick(struct daemon *daemon);
void backup_forget_all(struct daemon *daemon);
