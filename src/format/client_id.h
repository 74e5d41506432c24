/* client_id.h - the client ids that dlock's own programs make. The random UUID is the default of libdlock.
 *
 *     UUID                         a hold. If its service was unhealthy on its host, "ill-" replaces four digits
 *     reboot-node-KEY              dlock-reboot, with the first digits of its node's key
 *     reboot-DIGITS                the same by the machine id, on a host without a node
 *     redis-DIGITS                 dlock-redis
 *     web-1a2b3c4d                 dlock-web itself. The digits stand for its machine
 *     web-1a2b3c4d-1000            dlock-web, for user 1000
 *     web-1a2b3c4d-1000-deploy     the same, for the holder "deploy"
 *     web-1a2b3c4d-1000~q7.Kdeploy the same, after another user took that id with dlockctl */
#pragma once

#include "base/id128.h"
#include "base/limits.h"

#define CLIENT_ID_BYTES (LIMIT_CLIENT_ID_BYTES + 1)
/* Bytes of the name of a holder: letters, digits, '.', '_' and '-'. */
#define CLIENT_ID_HOLDER_MAX 40

/* The id has one of the forms above, so no person chose it. */
bool client_id_is_generated(const char *client);

void client_id_of_hold(bool is_unhealthy, char client[ID128_TEXT_BYTES]);
bool client_id_is_unhealthy(const char *client);
void client_id_of_redis(char client[CLIENT_ID_BYTES]);

enum client_id_reboot { REBOOT_NONE, REBOOT_BY_MACHINE, REBOOT_BY_KEY };
void client_id_of_reboot(enum client_id_reboot source, const char *digits, char client[CLIENT_ID_BYTES]);
enum client_id_reboot client_id_parse_reboot(const char *client);
/* The client is dlock-reboot on the host of the node with this key. */
bool client_id_has_key(const char *client, const char *key);

/* Both return client. holder "": none. */
const char *client_id_of_web(uint32_t machine, char client[CLIENT_ID_BYTES]);
const char *client_id_of_holder(uint32_t machine, uint32_t uid, const char *holder, char client[CLIENT_ID_BYTES]);
/* Returns the holder, which may be "". NULL: dlock-web did not make this id for a user. */
const char *client_id_parse_holder(const char *client, uint32_t *ret_uid);
bool client_id_is_holder_name(const char *holder);
bool client_id_is_of_user(uint32_t machine, uint32_t uid, const char *client);
/* The ids of two holders have the same machine and user. */
bool client_id_same_user(const char *client, const char *other);
/* Adds random letters to the id of a holder. False: it has them already, or no space for them. */
bool client_id_randomize(char client[CLIENT_ID_BYTES]);
/* owner equals the id of this holder, with or without random letters. */
bool client_id_matches(const char *owner, const char *client);
/* True if the cluster forgets this id as soon as it holds nothing (SAFETY.md F12). All nodes must agree on that, so a
 * change of this rule needs a new feature level. */
bool client_id_is_transient(const char *client);
