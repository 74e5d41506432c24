/* loop.h - the event loop.
 *
 * A round is one epoll_wait(2), and then the handlers: of ready descriptors, of due timers, and of wanted turns.
 * sd-event would wait again for each handler. Handlers must not block. One thread at a time. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

struct loop;
struct loop_source;

/* events: those of epoll(7); 0 for timers and signals. */
typedef void (*loop_handler)(void *context, uint32_t events);

/* 0 or -errno. */
int loop_new(struct loop **ret_loop);
/* Accepts NULL; returns NULL. Sources must be freed before. */
struct loop *loop_free(struct loop *loop);

/* The descriptor stays the caller's, who frees the source before closing it. */
int loop_add_io(struct loop *loop, int fd, uint32_t events, loop_handler handler, void *context, struct loop_source **ret_source);
void loop_io_set_events(struct loop_source *source, uint32_t events);
/* A timer that is off until it is set; fires once per setting, at a time of CLOCK_MONOTONIC. */
int loop_add_timer(struct loop *loop, loop_handler handler, void *context, struct loop_source **ret_source);
void loop_timer_set(struct loop_source *source, uint64_t at_ms);
/* Blocks the signal for this thread and those made later. */
int loop_add_signal(struct loop *loop, int signal, loop_handler handler, void *context, struct loop_source **ret_source);
/* Called once after loop_want_turn, at the end of the round. A turn that wants itself comes in the next round. */
int loop_add_turn(struct loop *loop, loop_handler handler, void *context, struct loop_source **ret_source);
void loop_want_turn(struct loop_source *source);
/* Calls the handler once, when the loop wakes next, before the handler of any source. */
void loop_on_wake(struct loop *loop, loop_handler handler, void *context);
/* Accepts NULL; returns NULL. May be called from the source's own handler. */
struct loop_source *loop_source_free(struct loop_source *source);

/* Work that is short, but may block: the thread of loop_run does it after the round that asks for it, and then calls done. Another thread runs the
 * loop when it takes longer than 20 ms (standby_thread.h), so work may use nothing that a handler uses. */
void loop_work(struct loop *loop, void (*work)(void *context), void (*done)(void *context), void *context);
/* Ask this before. False: there are no resources for the other thread. */
bool loop_may_work(struct loop *loop);

/* Runs until loop_exit; its code or -errno. */
int loop_run(struct loop *loop);
void loop_exit(struct loop *loop, int code);
