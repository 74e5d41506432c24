/* limits.h - every limit of dlock-redis, each with its reason. */
#pragma once

/* Each connection can have one request in flight, and a node takes 1,024 of one user. */
#define REDIS_CONNECTIONS_MAX 1024
/* Connections of users who are not served. They wait for their error, and the oldest one is closed first. */
#define REDIS_STRANGERS_MAX 16
/* The commands that all pipelines have taken, which is what a node takes. A command counts once more for each 4 KiB of
 * its text or its reply. */
#define REDIS_PIPELINED_MAX 1024
#define REDIS_PIPELINED_BYTES 4096
/* A connection takes commands for so long, and runs scripts for so long, before the others get their turn. */
#define REDIS_TURN_MS 2
#define REDIS_SCRIPTS_TURN_MS 20
/* A command with its framing. It has room for the longest script with its keys and arguments. */
#define REDIS_WORDS_MAX 64
#define REDIS_COMMAND_BYTES_MAX (32 * 1024)
/* Unread replies of one client, and of all. If both are reached, its next command waits. Libraries send a whole
 * pipeline before they read, so its replies must fit. */
#define REDIS_UNSENT_BYTES_MAX (64 * 1024)
#define REDIS_UNSENT_BYTES_OF_ALL_MAX (4 * 1024 * 1024)
/* Redis has as many by default. */
#define REDIS_DATABASES 16

/* From the start of a command to its reply. It covers an election. */
#define REDIS_TIMEOUT_MS 5000
/* At a stop, a client gets so long to read its last replies. Meanwhile the other clients cannot extend their locks. */
#define REDIS_LINGER_MS 1000
/* How often a command begins again after a no. Each no means that another client has made progress. */
#define REDIS_RETRIES_MAX 20
/* Acquisitions that are still to be undone. Above this number, new ones wait. */
#define REDIS_UNDOS_MAX 256
/* The grants that the gateway remembers: 100 KiB. The values of lock libraries are shorter than this. A longer hold
 * gains nothing from one read less, and its token could be that of a new cluster. */
#define REDIS_GRANTS_MAX 1024
#define REDIS_GRANT_VALUE_BYTES_MAX 64
#define REDIS_GRANT_KEPT_MS 1000
/* How long the gateway believes that the rule for its locks exists. */
#define REDIS_RULE_KEPT_MS 100

/* One run of a script. The scripts of lock libraries need less than a twentieth of each. */
#define REDIS_SCRIPT_MEMORY_BYTES_MAX (1024 * 1024)
#define REDIS_SCRIPT_INSTRUCTIONS_MAX 100000
#define REDIS_SCRIPT_PROCESSOR_MS_MAX 20
/* The reply of a script. A table can contain itself, or one long string many times. */
#define REDIS_SCRIPT_REPLY_BYTES_MAX (64 * 1024)
#define REDIS_SCRIPT_REPLY_DEPTH_MAX 16
/* A state of Lua begins in memory of this size. If it fits with its compiled script, the gateway keeps an image. */
#define REDIS_SCRIPT_IMAGE_BYTES_MAX (32 * 1024)
/* The scripts that are remembered: 12 MiB at most, with their images. */
#define REDIS_SCRIPTS_MAX 256
#define REDIS_SCRIPT_BYTES_MAX (16 * 1024)
