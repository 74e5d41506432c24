/* question_flow.h - finds the questions whose wait is over, and lets them take their next step.
 *
 * A "question" is a request that has no answer yet. It is in one queue, which is named for what it waits for, and is
 * sorted by a number, such as the index of the log that it needs (question.h).
 *
 * For example, a client asks a follower for a free lock. That makes one question on each of two nodes:
 *
 *   follower   FOR_LEADER, is forwarded, FOR_REPLY ................................ FOR_INDEX, is answered
 *   leader                               FOR_LEADER, is decided, FOR_COMMIT, is answered
 *
 * FOR_COMMIT and FOR_INDEX end when this node has applied an entry, and FOR_ROUND when a majority has confirmed that
 * it still leads. The steps themselves are the functions decide, forward and wake of question->kind. Each may move its
 * question to another queue, or answer and free it. */
#pragma once

#include "replica/question.h"

/* Takes the questions that wait FOR_LEADER. It decides them if this node leads, and otherwise forwards them. */
void questions_ask(struct replica *replica);
/* Calls the function "wake" of each question whose index, round or time has been reached. */
void questions_wake(struct replica *replica);
/* Call it when the leader changes, or when the link to the leader comes up, ends, or has lost messages. was_leader is
 * true if this node has stopped leading, or leads but has just become damaged. */
void questions_leader_changed(struct replica *replica, bool was_leader);
