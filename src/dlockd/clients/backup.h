/* backup.h - backups that clients download from this node, piece by piece.
 *
 * The store writes a copy of the database to a file, and reads each piece from that file. A backup belongs to the
 * connection that asked for it, and ends when that connection closes. The store answers later, through
 * connection_backup. The parameter "tag" identifies the request that waits for this answer. */
#pragma once

#include "dlockd/daemon.h"
#include "wire/wire.h"

/* Reserves a backup for the connection, and drops its previous backup. Returns false if the node has too many backups,
 * or if the connection's previous backup still has an unanswered request. */
bool backup_begin(struct daemon *daemon, uint64_t connection);
/* Tells the store to make the copy. When it is done, connection_backup is called with the result and the tag. */
void backup_make(struct daemon *daemon, uint64_t connection, uint64_t tag);
/* Tells the store to read the piece at request->offset. The store's answer goes to connection_backup. Returns false if
 * request->backup is not the id of this connection's backup, if the offset is beyond its end, or if the store is still
 * making the copy or reading the previous piece. */
bool backup_read(struct daemon *daemon, uint64_t connection, const struct wire_request *request, uint64_t tag);

/* Turns the store's answer (the parameter "event") into the piece for the client. The parameter "read" is the request
 * that backup_make or backup_read gave to the store. The caller sets the piece's tag. If the store failed, the
 * parameter "event" is NULL, and "why" has the reason. Returns false if the backup has ended meanwhile, as when the
 * connection has closed. If the store has just made a copy for that backup, the copy is deleted. */
bool backup_piece(struct daemon *daemon, const struct read_request *read, const struct store_event *event,
                  const char *why, struct wire_piece *ret_piece);

/* Ends the backup of a connection. Call it when the connection closes, or no longer needs the backup. */
void backup_forget(struct daemon *daemon, uint64_t connection);
/* Drops each backup whose client has not asked for a piece for LIMIT_BACKUP_IDLE_MS. */
void backup_tick(struct daemon *daemon);
void backup_forget_all(struct daemon *daemon);
