/* request.h - takes one command through the cluster: it reads the keys, runs the command on copies, and asks for the
 * difference. After a no it begins again. README.md explains why this is safe. */
#pragma once

#include <sys/queue.h>

#include "redis/command.h"

struct cluster;
struct loop;

/* All requests share this state. The owner sets the first two fields, and zeroes the others. */
struct requests {
        struct loop *loop;
        struct cluster *cluster;
        uint64_t rule_until_ms; /* the rule for KEY_PREFIX counts as present until then */
        LIST_HEAD(, request) running;
};

/* The sender of commands. It must live until it has the reply. */
struct sender {
        struct session session;
        /* Nobody will read the reply. */
        bool (*has_left)(struct sender *sender);
        /* Called once for each command, perhaps before request_start returns. */
        void (*take_reply)(struct sender *sender, const struct bytes *reply);
};

/* data: one whole command, as resp_parse has found it. It is copied. */
void request_start(struct requests *requests, struct sender *sender, const void *data, size_t size);
/* Frees the requests without replies. Free the cluster before. */
void requests_done(struct requests *requests);
