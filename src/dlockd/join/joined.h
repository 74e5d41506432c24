/* joined.h - what the cluster said when it let a node in, in two files beside its database.
 *
 * "joined" has lines for "dlockctl join", if the node joined with a code. "members" has the configuration and the
 * voucher. With them, the node and the members recognize each other before they share the log. */
#pragma once

#include <stdbool.h>
#include <stdio.h>

#include "base/digest.h"
#include "dlockd/join/with_code.h"

#define JOINED_LINE_BYTES 512

/* Writes each file atomically. code: the secret's SHA-256. number: of the follower; 0: the leader. 0 or -errno. */
int joined_write(const char *directory, const struct digest *code, unsigned number,
                 const struct with_code_answer *answer);
/* Where the node listens for others. number: as above. Returns text. */
const char *joined_address(const struct with_code_answer *answer, unsigned number, char text[LIMIT_ADDRESS_BYTES + 16]);
/* The value of a line, such as "name". False: there is none. */
bool joined_get(const char *directory, const char *key, char value[JOINED_LINE_BYTES]);
/* True: the node in this directory joined with this code. */
bool joined_read(const char *directory, const struct digest *code, unsigned *ret_number);
/* Finds another node of this host that joined with a code, by its state directory. */
bool joined_beside(const char *directory, char ret_found[512]);
/* The lines for dlockctl. 0 or -errno. */
int joined_print(const char *directory, FILE *file);
/* "voter", "witness" or "guest". */
const char *joined_role(const struct node_message *reply);
/* 0 or -errno. reply: a welcome. */
int joined_write_members(const char *directory, const struct node_message *reply);
/* Reads the voucher and the configuration. The caller frees ret_body. False: there are none. */
bool joined_members(const char *directory, struct voucher *ret_voucher, uint64_t *ret_index, struct bytes *ret_body);
