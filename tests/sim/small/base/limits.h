/* limits.h - limits that a random run reaches, before src/base/limits.h in the second build of the simulator. All
 * others stay. */
#pragma once

#include "../../../../src/base/limits.h"

/* How a failed seed is repeated. */
#define SIM_LIMITS " LIMITS=small"

/* Followers that are behind. */
#undef LIMIT_INFLIGHT_MESSAGES
#define LIMIT_INFLIGHT_MESSAGES 4
#undef LIMIT_INFLIGHT_BYTES
#define LIMIT_INFLIGHT_BYTES 2048
#undef LIMIT_APPEND_ENTRIES
#define LIMIT_APPEND_ENTRIES 4
#undef LIMIT_APPEND_BYTES
#define LIMIT_APPEND_BYTES 1024
#undef LIMIT_LOG_CACHE_BYTES
#define LIMIT_LOG_CACHE_BYTES 2048
#undef LIMIT_UNCOMMITTED
#define LIMIT_UNCOMMITTED 8
#undef LIMIT_COMMIT_WAIT_MS
#define LIMIT_COMMIT_WAIT_MS 20
#undef LIMIT_COMMIT_STREAK
#define LIMIT_COMMIT_STREAK 1

#undef LIMIT_RULES
#define LIMIT_RULES 2

/* Requests that wait. */
#undef LIMIT_USER_AHEAD
#define LIMIT_USER_AHEAD 2
#undef LIMIT_USER_AHEAD_IN_COMPANY
#define LIMIT_USER_AHEAD_IN_COMPANY 2
#undef LIMIT_USER_QUESTIONS
#define LIMIT_USER_QUESTIONS 3

/* Turns. */
#undef LIMIT_APPLY_PER_TURN
#define LIMIT_APPLY_PER_TURN 3
#undef LIMIT_LATER_PER_TURN
#define LIMIT_LATER_PER_TURN 1
#undef LIMIT_DIRTY_RECORDS
#define LIMIT_DIRTY_RECORDS 16
#undef LIMIT_TRIM_PER_BATCH
#define LIMIT_TRIM_PER_BATCH 4

/* One entry frees or grants two locks. */
#undef LIMIT_ENTRY_RECORDS
#define LIMIT_ENTRY_RECORDS 16

/* Records. One user has a quarter of each. */
#undef LIMIT_LOCKS
#define LIMIT_LOCKS 12
#undef LIMIT_LOCK_SESSIONS
#define LIMIT_LOCK_SESSIONS 12
#undef LIMIT_WAITERS
#define LIMIT_WAITERS 4
#undef LIMIT_PERIODS
#define LIMIT_PERIODS 8
#undef LIMIT_JOBS
#define LIMIT_JOBS 8
#undef LIMIT_JOB_RUNS
#define LIMIT_JOB_RUNS 4
#undef LIMIT_JOB_HOSTS
#define LIMIT_JOB_HOSTS 2
#undef LIMIT_CLIENTS_IDLE
#define LIMIT_CLIENTS_IDLE 4
#undef LIMIT_REQUESTS
#define LIMIT_REQUESTS 60
#undef LIMIT_RESEND_MS
#define LIMIT_RESEND_MS 3000
#undef LIMIT_REQUEST_KEPT_MS
#define LIMIT_REQUEST_KEPT_MS 12000
#undef LIMIT_REFUSALS
#define LIMIT_REFUSALS 2

/* Members. */
#undef LIMIT_MEMBERS
#define LIMIT_MEMBERS 7
#undef LIMIT_INVITES
#define LIMIT_INVITES 2
#undef LIMIT_REVOKED
#define LIMIT_REVOKED 2
