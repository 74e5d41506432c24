/* problems_job_users.h - finds the jobs whose last run was made by another user (SAFETY.md L34).
 *
 * Suppose that Alice has the job "report", and Bob uses that name too. His run takes her turn, and counts as her
 * success. The leader cannot refuse it, because it knows only uids, and Alice may have another uid on each host.
 * So a reading compares the names of the users, which it gets from the nodes of their hosts.
 *
 * Call job_users_note() for each job. Then call job_users_next() and job_users_take() in turn, until no request is
 * left, and end with job_users_judge(). */
#pragma once

#include "report/problems.h"

/* A reading asks for no more names, so that it stays quick. Each is one bit of a uint64_t. */
#define JOB_USERS_MAX 64

/* A user on one host. */
struct job_user {
        uint32_t uid;
        char host[LIMIT_HOST_BYTES + 1];
        char name[80]; /* "": it is not known */
};

/* A job that cannot be judged without names. */
struct job_in_doubt {
        char name[LIMIT_LOCK_NAME_BYTES + 1];
        uint64_t since_wall_ms; /* of its last run */
        size_t runner;          /* the index of the user who made that run */
        uint64_t owners;        /* a bit for the index of each user who may be its owner */
        bool is_task;
};

/* It begins as all zero. */
struct job_users {
        struct job_user users[JOB_USERS_MAX];
        size_t user_count, asked_count;
        char question[LIMIT_LOCK_NAME_BYTES + 1]; /* of the open request */
        struct job_in_doubt *jobs;
        size_t job_count, job_capacity;
};

void job_users_done(struct job_users *users);

/* Adds a problem if the uids prove it, or else notes which names are needed. */
void job_users_note(struct job_users *users, struct problems *problems, const struct job *job);
bool job_users_need_request(const struct job_users *users);
/* The text of the request is valid until the next call. */
struct dlock_request job_users_next(struct job_users *users);
/* Takes any answer. A missing name causes no problem, and ends none. */
void job_users_take(struct job_users *users, const struct dlock_answer *answer);
/* Adds a problem or a verdict for each job in doubt. */
void job_users_judge(const struct job_users *users, struct problems *problems);
