/* standby_thread.h - a thread that takes the place of another one while that is held up.
 *
 * The main thread says when it begins work that may block. If this takes longer than 10 to 20 ms, the stand-in goes on
 * with what the main thread does otherwise, and gives it back as soon as the work is done. Never do both run it at the
 * same time. */
#pragma once

struct standby_thread;

/* step: does a part of it, and returns within 10 ms when there is nothing to do. NULL: there are no resources for a
 * thread. */
struct standby_thread *standby_thread_new(void (*step)(void *context), void *context);
/* Accepts NULL. Returns NULL. */
struct standby_thread *standby_thread_free(struct standby_thread *standby);
/* The main thread does this work, which may use nothing that step uses. */
void standby_thread_during(struct standby_thread *standby, void (*work)(void *context), void *context);
