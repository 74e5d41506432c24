/* state.h - what a client remembers: its id and its clusters, per user and machine.
 *
 * One small file each under $XDG_STATE_HOME/dlock, made once and never changed;
 * of several processes that make one at the same time all end with the same. */
#pragma once

#include <stddef.h>

#include "base/id128.h"

#define STATE_ERROR_BYTES 512

enum state_kind { STATE_CLIENT, STATE_CLUSTER };

/* 0; -ENOENT: there is none, or no place for one; -EBADMSG: the file holds something else; -errno. error gets one line. */
int state_read(enum state_kind kind, struct id128 *ret_id, char error[STATE_ERROR_BYTES]);
/* Keeps id unless there is one already; *ret_id is the one that is kept. 0 or -errno. */
int state_keep(enum state_kind kind, struct id128 id, struct id128 *ret_id, char error[STATE_ERROR_BYTES]);
/* The same two for the cluster at an address, which key names. STATE_CLUSTER alone is the file of versions up to 1.2.0. */
int state_read_cluster(const char *key, struct id128 *ret_id, char error[STATE_ERROR_BYTES]);
int state_keep_cluster(const char *key, struct id128 id, struct id128 *ret_id, char error[STATE_ERROR_BYTES]);
/* Reads the cluster that was kept last, with any key. */
int state_read_last_cluster(struct id128 *ret_id, char error[STATE_ERROR_BYTES]);
/* The id in /etc/dlock/generation, which root changes when the host gets another cluster. Null: there is none. */
struct id128 state_read_generation(void);
/* Removes the files of all keys. 0, also when there was none; -errno. */
int state_forget(enum state_kind kind, char error[STATE_ERROR_BYTES]);

/* --- machine.c --- */

#define MACHINE_ID_BYTES 33

/* Writes the id of this machine, for this library only, as 32 digits. False: the machine has none. */
bool machine_get_id(char text[MACHINE_ID_BYTES]);
