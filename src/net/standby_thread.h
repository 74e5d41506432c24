/* standby_thread.h - a thread that runs the main thread's loop while the main thread is blocked.
 *
 * The main thread announces work that may block. If the work takes more than 10 to 20 ms, the standby thread runs the
 * loop until the work ends. The two threads never run the loop at the same time. */
#pragma once

struct standby_thread;

/* step runs the loop once, and returns within 10 ms if it is idle. NULL: the thread cannot be created. */
struct standby_thread *standby_thread_new(void (*step)(void *context), void *context);
/* Accepts NULL. Returns NULL. */
struct standby_thread *standby_thread_free(struct standby_thread *standby);
/* Runs work in the main thread. It must share no data with step. */
void standby_thread_during(struct standby_thread *standby, void (*work)(void *context), void *context);
