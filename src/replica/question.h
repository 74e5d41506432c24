/* question.h - questions that wait for an answer.
 *
 * Clients ask for changes, for reads, and for news of a waiter or a session. Operators ask for changes of the cluster.
 * New nodes ask to join. Other nodes forward such questions to their leader. Each question has an origin and a
 * deadline, and waits for one thing at a time. A struct question_kind has what is special about a kind of question. */
#pragma once

#include <bsd/sys/tree.h>

#include "replica/replica.h"

struct question;

/* What a question waits for. Its number says which one, or its place in the order. */
enum waits_for {
        /* These depend on who leads. */
        FOR_LEADER, /* a leader that decides it: this node or another */
        FOR_CHANGE, /* leader: any entry that is applied. Then it is decided again */
        FOR_REPLY,  /* the leader has it, under this number */
        FOR_ROUND,  /* leader: this round proves leadership */
        FOR_COMMIT, /* leader: this index, which the answer is based on, is applied */
        /* These do not. */
        FOR_INDEX, /* this node has applied this index */
        FOR_START, /* this node has heard the leader since it started or was idle, or this time has come */
        FOR_NEWS,  /* something happens to this waiter or session */
        FOR_NAME,  /* this node has looked up the user of this connection */
        FOR_END
};

struct question_kind {
        /* The kind of answer for a client, and for a node that forwarded the question. */
        enum replica_answer_kind answer;
        enum node_message_kind reply;
        /* This node leads. Called in each iteration while the question waits FOR_LEADER. */
        void (*decide)(struct replica *replica, struct question *question);
        /* Another node leads, and is linked. */
        void (*forward)(struct replica *replica, struct question *question);
        /* What it waited for has come. */
        void (*wake)(struct replica *replica, struct question *question);
        /* The deadline is over. */
        void (*expire)(struct replica *replica, struct question *question);
        /* Called 20 times a second until the deadline; may be NULL. */
        void (*sweep)(struct replica *replica, struct question *question);
};

/* The first member of the struct that a kind has for its questions. */
struct question {
        RB_ENTRY(question) by_origin, by_number;
        const struct question_kind *kind;
        uint64_t id;   /* rises with every question */
        uint64_t node; /* that forwarded it. 0: it was asked here. This node's own id: nobody waits for the answer */
        struct replica_origin origin;
        uint64_t deadline;
        enum waits_for waits;
        uint64_t number;
        unsigned user;     /* for fair queueing at the leader. 0: it waits for no other question */
        uint64_t retry_at; /* it was sent back, and is forwarded again then */
        bool goes_on;      /* it continues when nobody waits for the answer */
};

RB_HEAD(origin_tree, question);
RB_HEAD(number_tree, question);

/* Adds a question that waits for a leader. Returns size zeroed bytes, which begin with it. */
void *question_add(struct replica *replica, const struct question_kind *kind, size_t size, uint64_t node,
                   const struct replica_origin *origin, uint64_t deadline);
/* A question FOR_LEADER that changes the log. The leader has a limited number of such entries in flight, and takes
 * these questions from each user round-robin. */
void question_share_leader(struct replica *replica, struct question *question, const struct principal *principal);
/* True if this user has reached LIMIT_USER_QUESTIONS. */
bool question_share_is_full(const struct replica *replica, const struct principal *principal);
/* Sets what the question waits for. */
void question_wait(struct replica *replica, struct question *question, enum waits_for waits, uint64_t number);
/* The same, at the end of that queue. Returns its number. */
uint64_t question_queue(struct replica *replica, struct question *question, enum waits_for waits);
/* Sends the answer, and drops the question. */
void question_answer(struct replica *replica, struct question *question, const struct lock_answer *told);
void question_drop(struct replica *replica, struct question *question);
/* Nobody waits for the answer any more. Drops the question, unless it goes on. */
void question_abandon(struct replica *replica, struct question *question);

/* The first question in this queue with this number or a higher one. NULL: there is none. */
struct question *question_first(const struct replica *replica, enum waits_for waits, uint64_t number);
/* The next question in the same queue. NULL: there is none. */
struct question *question_next(struct question *question);
/* The question that was forwarded under this number. NULL: there is none, or no more. */
struct question *question_forwarded(const struct replica *replica, const struct question_kind *kind, uint64_t number);
/* Tells the node that sent the message to ask another node, or this one again in a moment. */
void question_send_back(struct replica *replica, uint64_t node, const struct node_message *message);
/* The other node sent it back. */
void question_retry(struct replica *replica, struct question *question);
size_t question_count(const struct replica *replica, const struct question_kind *kind);

/* --- for replica.c --- */
void questions_done(struct replica *replica);
void questions_ask(struct replica *replica);
void questions_wake(struct replica *replica);
void questions_sweep(struct replica *replica);
/* Call it when this node stops leading, the leader changes, or the link to the leader goes up or down. */
void questions_leader_changed(struct replica *replica, bool was_leader);
