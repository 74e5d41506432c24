/* pipeline.h - the commands of one connection, from their arrival to their replies (Z7, Z8).
 *
 * A command begins at once, unless an earlier one has one of its keys. The replies keep the order of the commands.
 * A command takes its database, protocol and script when it arrives. So SELECT, HELLO and SCRIPT need not wait. */
#pragma once

#include "redis/request.h"

/* The owner sets the first four fields, zeroes the others, and calls pipeline_init. */
struct pipeline {
        struct requests *requests;
        struct session session;
        bool (*has_left)(struct pipeline *pipeline);
        void (*wake)(struct pipeline *pipeline); /* asks for pipeline_advance */

        TAILQ_HEAD(, slot) slots; /* the oldest first */
        size_t count, weight, waiting;
        uint64_t answered_ms; /* when the cluster last answered one of its commands */
        uint64_t scripts_until_ms;
};

void pipeline_init(struct pipeline *pipeline);
/* Call requests_done before, unless it is empty. */
void pipeline_done(struct pipeline *pipeline);
/* An empty pipeline always has space. */
bool pipeline_has_space(const struct pipeline *pipeline);
/* data: one whole command, as resp_parse has found it. */
void pipeline_add(struct pipeline *pipeline, const void *data, size_t size);
/* Begins the commands whose keys have become free, and appends the replies that are due. */
void pipeline_advance(struct pipeline *pipeline, struct bytes *out);
