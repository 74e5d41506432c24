/* top.h - dlockctl top and metrics, which show what the nodes count.
 *
 * Once a second, top.c lets top_poll.c ask the nodes. That is called a "round" here, and is no round of Raft.
 * top_load.c computes rates, and top_rank.c picks the locks to show.
 * top_show.c draws them on the terminal of top_screen.c. samples.c reads a node's metrics, also for metrics.c. */
#pragma once

#include "dlockctl/tool.h"
#include "report/problems.h"
#include "samples.h"

#define TOP_HOLDS_MAX 20
#define TOP_SERVERS_MAX 16
#define TOP_TEXT_BYTES 256
/* With --once, the last round reads all locks. The others are there for the nodes and the rates. */
#define TOP_ROUNDS_ONCE 4

/* --- top_rank.c: the first holds by some order, out of any number --- */

/* A copy of a row and its texts. */
struct top_hold {
        struct dlock_row row;
        unsigned round; /* in which it was seen last */
        char texts[6][TOP_TEXT_BYTES];
};

struct top_ranking {
        /* True: one row for each lock with waiters, most waiters first. False: one for each hold, oldest first. */
        bool by_waiters;
        struct top_hold *holds[TOP_HOLDS_MAX];
        size_t count;
};

/* The row is as of this round. As on the dashboard, dlock's own locks are left out. */
void top_rank(struct top_ranking *ranking, const struct dlock_row *row, unsigned round);
/* Drops the holds of this lock, or of all locks (NULL), that were not seen since that round. */
void top_rank_forget(struct top_ranking *ranking, const char *lock, unsigned round);

/* --- top_load.c: a node's load since the previous round --- */

struct top_times {
        double median_ms, p99_ms;
};

struct top_load { /* -1: not known */
        double answer_ms;
        double requests; /* per second */
        struct top_times sync, commit;
};

/* A node's totals when it was asked last. The next rates are computed from them. */
struct top_counts {
        char node[TOP_TEXT_BYTES]; /* "": it did not tell */
        double uptime, requests;
        struct samples_histogram sync, commit;
};

extern const struct top_load top_load_unknown;

/* Updates the load and the counts from the node's metrics in "text", which is "" if the node sent none. own_requests
 * is the number of requests that this program has sent to it. They do not count as load. */
void top_load_take(struct top_load *load, struct top_counts *counts, const char *text, uint64_t own_requests);

/* --- top_poll.c: what the nodes say --- */

/* A connection to a node, which is asked for its status and metrics in each round. servers[0] is the "main server",
 * which also gets all other requests. */
struct top_server {
        struct dlock *dlock;
        char node[TOP_TEXT_BYTES]; /* which node answered last; "": none yet */
        uint64_t status_asked_ns;  /* 0: no request for the status is pending */
        uint64_t metrics_id;       /* of the pending request for metrics, and so a count of requests; 0: none */
        unsigned too_old_round;    /* the round in which it said that it has no metrics; 0: none */
        struct top_load load;
        struct top_counts counts;
};

struct top_node {
        char name[TOP_TEXT_BYTES], host[LIMIT_ADDRESS_BYTES];
        char host_name[LIMIT_HOST_BYTES + 1];  /* "": not known */
        char host_text[LINKS_HOST_TEXT_BYTES]; /* the same for people */
        uint64_t id;
        const char *state; /* "leads", "votes", "learns", "stopped" or "not connected" */
        /* Whether the node is connected, and whether it was stopped on purpose. */
        bool linked, away;
        bool behind_known;     /* the leader told it in this round or the last one */
        uint64_t behind;       /* log entries */
        unsigned behind_round; /* in which the leader told it; 0: it did not */
        const struct top_load *load;
};

struct top {
        struct tool *tool;
        bool once;
        struct top_server servers[TOP_SERVERS_MAX];
        size_t server_count;

        unsigned round;            /* one each second */
        unsigned pending;          /* number of questions of this round without an answer */
        char trouble[ERROR_BYTES]; /* why there are no answers; "": there are */
        struct problems *problems; /* those of "status --problems"; NULL: not known */

        char leader[TOP_TEXT_BYTES]; /* "": there is no majority */
        uint64_t term, locks, commit, commit_ns;
        double changes; /* log entries per second; -1: not known yet */
        struct top_node *nodes;
        size_t node_count;

        struct top_ranking waited, oldest;
        char after[DLOCK_NAME_MAX + 1]; /* the list goes on behind this hold */
        uint64_t after_token;
        uint64_t page_id;    /* of the request for the next page */
        unsigned pages_left; /* that may still be read in this round */
        unsigned pass_round; /* the round in which this pass through the list began */
        uint64_t holds_read; /* number of holds that it has read */
        bool has_read_all;   /* all locks were read at least once */
};

/* Opens the servers, or ends the command. */
void top_open(struct top *top);
/* Begins a round. */
void top_ask(struct top *top);
/* Takes the answers that are there. */
void top_hear(struct top *top);
void top_close(struct top *top);

/* --- top_show.c --- */

/* width, lines: of the terminal; 0: no limit. */
void top_show(const struct top *top, int width, int lines);
void top_put_json(const struct top *top);

/* --- top_screen.c: takes the terminal, and restores it --- */

enum top_event {
        TOP_NOTHING,
        TOP_REDRAW, /* the size may have changed */
        TOP_END,
};

/* Takes the whole terminal. Returns a descriptor that is ready when something happened there, or -errno. */
int top_screen_begin(void);
/* Returns the next event: a key, a signal, or the loss of the terminal. */
enum top_event top_screen_hear(void);
void top_screen_end(void);
/* Clears the screen for the next picture. */
void top_screen_clear(void);
