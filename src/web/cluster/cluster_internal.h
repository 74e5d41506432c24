/* cluster_internal.h - handles of libdlock, a connection each, and what is asked through them. */
#pragma once

#include <sys/queue.h>

#include "libdlock/cancel.h"
#include "net/loop.h"
#include "web/cluster/cluster.h"
#include "web/limits.h"

struct cluster_call {
        LIST_ENTRY(cluster_call) link;
        struct agent *agent;       /* NULL: it waits for the view */
        uint64_t id;               /* of the library */
        cluster_handler handler;   /* NULL: forgotten */
        cluster_view_handler look; /* the same, for the view */
        void *context;
};

LIST_HEAD(call_list, cluster_call);

/* A handle has one client id, so each client has a handle. */
struct agent {
        LIST_ENTRY(agent) link;
        struct cluster *cluster;
        char client[DLOCK_CLIENT_MAX + 1];
        struct dlock *dlock;
        struct loop_source *ready;
        struct call_list calls;
        uint64_t used; /* counts requests of all agents: the lowest was used longest ago */
};

/* The last answers about the cluster. */
struct view {
        uint64_t taken_ms; /* 0: never */
        bool asking;
        struct call_list looking;
        struct dlock_answer *status;
        struct members *members; /* NULL: the node was not asked for them */
};

/* The watch that all subscriptions share, and its last changes. */
struct changes {
        struct dlock_watch *watch;
        bool starting;  /* asks where to begin */
        uint64_t begin; /* all changes after this index were seen, and those in kept are known */
        struct dlock_change *kept[WEB_CHANGES_KEPT];
        uint64_t count;            /* ever kept: the next one goes to kept[count % WEB_CHANGES_KEPT] */
        uint64_t second_ms, taken; /* changes in the second that began then */
        uint64_t left;             /* the watch is throttled, and has seen everything up to this index; 0: it is not */
        LIST_HEAD(, cluster_subscription) subscriptions;
};

struct cluster {
        struct loop *loop;
        struct loop_source *iteration, *timer;
        LIST_HEAD(, agent) agents;
        LIST_HEAD(, undo) undos;
        size_t agent_count, call_count;
        struct agent *reader; /* asks questions, and watches */
        uint64_t used;
        char client[DLOCK_CLIENT_MAX + 1]; /* of the reader */
        struct view view;
        struct changes changes;
};

/* Cancels a request, as cluster_ask asks one. */
int cluster_cancel(struct cluster *cluster, const char *client, const struct dlock_doubt *doubt,
                   cluster_handler handler, void *context);
/* For the handler of an answer to this client. False: it is not "unknown". */
bool cluster_get_doubt(struct cluster *cluster, const char *client, struct dlock_doubt *ret_doubt);

/* undo.c */
bool undos_are_too_many(const struct cluster *cluster, const char *client);
void undos_done(struct cluster *cluster);

/* view.c: answers those who look, and asks the nodes if that is needed. */
void view_iterate(struct cluster *cluster);
void view_done(struct view *view);

/* changes.c: takes what the watch reports. Call it after each dlock_process of the reader. */
void changes_take(struct cluster *cluster);
/* Milliseconds until changes_take has to be called in any case; -1: never. */
int changes_get_timeout(const struct changes *changes);
void changes_stop(struct cluster *cluster);
