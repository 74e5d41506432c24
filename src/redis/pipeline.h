/* pipeline.h - the commands of one connection, from their arrival to their replies.
 *
 * A Redis client may send many commands before it reads a reply, and each command needs a trip to the cluster. So they
 * run at the same time. A command waits only for earlier ones that have one of its keys, and the replies keep the order
 * of the commands (ADD-ONS.md Z7). Of "SET a", "GET b" and "GET a", the first two begin at once.
 *
 * The "session" has the settings of the connection, such as its database. A command takes a copy of it, and its script,
 * when it arrives. So SELECT, HELLO and SCRIPT need not wait.
 *
 * The "weight" of a command is 1, and more for a long command or reply. All pipelines share one limit for it. */
#pragma once

#include "redis/request.h"

struct pipeline {
        /* The owner sets these, zeroes the others, and calls pipeline_init(). */
        struct requests *requests; /* what all pipelines share */
        struct session session;
        bool (*has_left)(struct pipeline *pipeline); /* returns true if nobody will read the replies */
        void (*wake)(struct pipeline *pipeline);     /* asks for a later call of pipeline_advance() */
        void *context;                               /* for these two callbacks */

        TAILQ_HEAD(, slot) slots; /* one for each command, the oldest first */
        size_t count;
        size_t waiting_count; /* of the commands that have not begun */
        size_t weight;
        uint64_t answered_ms;      /* when the cluster last answered one of its commands */
        uint64_t scripts_until_ms; /* request.c books the time of the connection's scripts here */
};

void pipeline_init(struct pipeline *pipeline);
/* Call requests_done() before, unless the pipeline is empty. */
void pipeline_done(struct pipeline *pipeline);

bool pipeline_has_space(const struct pipeline *pipeline);
/* Copies one whole command, as resp_parse() has found it, and begins it if its keys are free. */
void pipeline_add(struct pipeline *pipeline, const void *data, size_t size);
/* Begins the commands whose keys have become free, and appends the replies that are due. */
void pipeline_advance(struct pipeline *pipeline, struct bytes *out);
