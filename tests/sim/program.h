/* program.h - programs that use the shipped libdlock. In a third of the seeds they are the clients.
 *
 *   program.c    asks, waits, holds and watches through include/dlock.h
 *   libdlock     as it is shipped, but for the files that use the system (libdlock/system.h)
 *   system.c     takes the place of those: clock, chance, files and name server of a program
 *   socket.c     connections, which stall and break at any byte
 *   front.c      the node's end: it gives requests to the replica, and answers with the code of dlockd
 *   promise.c    compares what programs are told with what is committed
 *
 * Scenarios and the other seeds use client.c, which can also do what the library never does. */
#pragma once

#include <sys/queue.h>

#include "dlock.h"
#include "sim.h"

/* A request of a program. Its number is its note, so entries and holds tell which request made them. */
struct asking {
        int64_t id;                   /* of dlock_submit; 0: none is in flight */
        unsigned number, lock, locks; /* locks: a bit for each */
        struct dlock_request request; /* without its texts */
        uint64_t acked;               /* the highest index that anybody was told before it */
        uint64_t answer_by;           /* on the program's clock; 0: it may wait */
};

/* A hold that a program counts on. */
struct belief {
        uint64_t token;          /* 0: none */
        struct dlock_hold *hold; /* its lease or the program's session; NULL: it is permanent */
        uint64_t period_ms;      /* for its BEGIN; 0: none */
};

#define PROGRAM_ASKINGS (SIM_LOCKS + 1) /* one for each lock, and one for the session */
#define PROGRAM_WATCHED 256

struct program {
        struct sim *sim;
        unsigned number;
        char client[LIMIT_CLIENT_ID_BYTES + 1];
        struct dlock *dlock;
        uint64_t clock_rate; /* per 1,000 */
        uint64_t wake_at, act_at, paused_until;
        struct asking askings[PROGRAM_ASKINGS];
        struct belief beliefs[SIM_LOCKS];
        struct dlock_hold *session;
        uint64_t seen;     /* the highest index that it was told */
        unsigned answered; /* yes or no, since the faults stopped */

        struct dlock_watch *watch;
        uint64_t watched_index;
        struct {
                unsigned lock;
                uint64_t token;
        } watched[PROGRAM_WATCHED]; /* the holds, by what the watch has reported */
        size_t watched_count;

        struct id128 cluster;               /* in its state directory */
        uint64_t names_known_at[SIM_NODES]; /* when the name server answers; 0: it was not asked */
};

/* One direction of a connection. */
struct flow {
        struct bytes sent, arrived;
        bool is_moving;            /* an event is planned */
        bool is_closed, has_ended; /* by the sender; and the receiver can see that */
};

struct sim_socket {
        unsigned number;
        struct program *program;
        struct sim_node *node;
        uint64_t life;        /* of the node that accepted it; 0: it is not accepted, or closed there */
        int connecting;       /* as socket_connected returns */
        uint32_t events;      /* that the program waits for; 0: it has closed the socket */
        struct flow up, down; /* to the node, and from it */
        uint64_t stalled_until;
        bool is_greeted;
};

struct programs {
        struct program all[SIM_CLIENTS];
        struct sim_socket **sockets; /* by descriptor */
        size_t socket_count;
        struct front *fronts[SIM_NODES];
        struct request_fate *fates; /* by the number of a request */
        unsigned fate_count;
};

/* system.c */
/* The library's next calls are of this program; NULL: of a node. */
void system_enter(struct sim *sim, struct program *program);
struct program *system_program(void);
uint64_t system_clock(const struct program *program);
/* The node at this address. */
struct sim_node *system_node_at(struct sim *sim, const void *address);

/* program.c */
void program_wake(struct program *program, uint64_t at);
/* It no longer counts on the hold of this lock. */
void program_forget(struct program *program, unsigned lock);

/* socket.c */
/* The node has written to down.sent, or closes its end. */
void socket_flush(struct sim *sim, struct sim_socket *socket);
void socket_end(struct sim *sim, struct sim_socket *socket);
void sockets_free(struct programs *programs);

/* front.c */
void front_read(struct sim *sim, struct sim_socket *socket);
void front_close(struct sim *sim, struct sim_socket *socket);

/* promise.c */
/* Returns the number of a new request. */
unsigned promise_ask(struct programs *programs);
void promise_answer(struct program *program, const struct asking *asking, const struct dlock_answer *answer);
/* If the hold that the program counts on has ended, an entry of this kind did it. */
void promise_ended(struct program *program, unsigned lock, unsigned kind);
void promise_change(struct program *program, const struct dlock_change *change);
/* The watch has nothing more to report for now. */
void promise_watched(struct program *program);
