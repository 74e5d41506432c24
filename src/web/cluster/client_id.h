/* client_id.h - the client ids under which users of this host hold locks.
 *
 *     web-1a2b3c4d-1000            requests without a holder
 *     web-1a2b3c4d-1000-deploy     the holder "deploy"
 *     web-1a2b3c4d-1000~q7.Kdeploy the same, after another user took that id with dlockctl
 *
 * The digits stand for this host, because its user 1000 is somebody else on another one. */
#pragma once

#include <stdbool.h>
#include <sys/types.h>

#include "dlock.h"

/* Bytes of the name of a holder: letters, digits, '.', '_' and '-'. */
#define CLIENT_ID_HOLDER_MAX 40

/* Writes the client id that dlock-web uses for its own questions. */
const char *client_id_for_reads(char client[DLOCK_CLIENT_MAX + 1]);
bool client_id_is_holder_name(const char *holder);
/* holder "": none. Returns client. */
const char *client_id_of_holder(uid_t uid, const char *holder, char client[DLOCK_CLIENT_MAX + 1]);
/* The client id is one of this user. */
bool client_id_is_of_user(uid_t uid, const char *client);
/* Two client ids of holders on this host are of the same user. */
bool client_id_same_user(const char *client, const char *other);
/* Gives a client id of client_id_of_holder random letters, which nobody could know before. False: it has them already,
 * or no space for them. */
bool client_id_randomize(char client[DLOCK_CLIENT_MAX + 1]);
/* The owner of a lock is the holder with this client id of client_id_of_holder, renamed or not. */
bool client_id_matches(const char *owner, const char *client);
