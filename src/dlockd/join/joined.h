/* joined.h - saves the cluster's reply to a join, in two files beside the node's database.
 *
 * The file "joined" exists only if the node joined with a code. It has lines of KEY=VALUE, such as "name=follower-1".
 * From these lines, "dlockctl join" learns which node the join has created.
 *
 * The file "members" has the cluster's configuration and a "voucher". The voucher is a signature of the new node's key,
 * made by the leader that admitted the node. A new node has no log yet, so it recognizes the members by the saved
 * configuration. A member that has missed the join recognizes the new node by the voucher. A guest gets no voucher. */
#pragma once

#include <stdbool.h>
#include <stdio.h>

#include "base/digest.h"
#include "dlockd/join/with_code.h"

#define JOINED_LINE_BYTES 512
#define JOINED_DIRECTORY_BYTES 512

/* Writes both files, each atomically. The parameter "code" is the SHA-256 of the secret in the invite code. "number" is
 * N if the node runs as follower N, or 0 if it runs as dlock-leader. Returns 0 or -errno. */
int joined_write(const char *directory, const struct digest *code, unsigned number,
                 const struct with_code_answer *answer);
/* Formats the address at which the node listens for other nodes, into the buffer "text", and returns that buffer.
 * "number" is N for follower N, or 0 for dlock-leader. */
const char *joined_address(const struct with_code_answer *answer, unsigned number, char text[LIMIT_ADDRESS_BYTES + 16]);
/* Reads the value for a key, such as "name", from the file "joined". Returns false if there is no such line. */
bool joined_get(const char *directory, const char *key, char value[JOINED_LINE_BYTES]);
/* Returns true if the node in this directory joined with this code. *ret_number then gets the node's number. Both
 * "code" and the number are as for joined_write. */
bool joined_read(const char *directory, const struct digest *code, unsigned *ret_number);
/* Looks for a node of this host that joined with a code. It searches all directories that have the same parent as
 * "directory". It skips the old directories of nodes that have ended, as after "dlockctl leave". If it finds a node, it
 * returns true, and ret_found gets that node's state directory. */
bool joined_beside(const char *directory, char ret_found[JOINED_DIRECTORY_BYTES]);
/* Prints the file "joined" for dlockctl, without the line for the code. Returns 0 or -errno. */
int joined_print(const char *directory, FILE *file);
/* Returns the new node's role: "voter", "witness" or "guest". */
const char *joined_role(const struct node_message *reply);
/* Writes only the file "members", from a reply that admits the node. Returns 0 or -errno. */
int joined_write_members(const char *directory, const struct node_message *reply);
/* Reads the voucher and the configuration from the file "members". *ret_index gets the log index of the configuration,
 * and ret_body gets its encoded bytes. The caller frees ret_body. Returns false if the file is missing or too short. */
bool joined_members(const char *directory, struct voucher *ret_voucher, uint64_t *ret_index, struct bytes *ret_body);
