/* standby_thread.c - a second thread that runs the event loop while the main thread is blocked in slow work. Only one
 * of the two runs the loop at a time. See standby_thread.h. */
#include "net/standby_thread.h"

#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <time.h>

#include "base/alloc.h"
#include "base/os/clock.h"

/* How often the thread checks whether the main thread is still at the same work. */
#define CHECK_MS 10
/* After this many checks without new work, the thread sleeps until the main thread wakes it. */
#define IDLE_CHECKS_MAX 100

struct standby_thread {
        void (*step)(void *context);
        void *context;
        pthread_t thread;
        pthread_mutex_t mutex; /* the standby thread holds it while it runs the loop */
        pthread_cond_t wake;
        uint64_t work_number; /* counts the calls of work */
        bool is_main_busy;
        bool is_asleep, must_end;
        atomic_bool wants_loop_back; /* the work has ended; set without the mutex, which the thread may hold */
};

static void wait_for_next_check(struct standby_thread *standby)
{
        uint64_t at_ms = clock_monotonic_ms() + CHECK_MS;
        struct timespec at = { .tv_sec = (time_t)(at_ms / 1000), .tv_nsec = (long)(at_ms % 1000) * 1000000 };

        (void)pthread_cond_timedwait(&standby->wake, &standby->mutex, &at);
}

/* Returns true if the main thread is still at the same work as at the previous check. */
static bool is_main_stuck(const struct standby_thread *standby, uint64_t previous_number)
{
        if (!standby->is_main_busy || standby->work_number != previous_number)
                return false;
        return !standby->wants_loop_back;
}

/* The thread releases the mutex only while it waits. If work begins at 3 ms, the check at 10 ms notes its number. The
 * check at 20 ms finds the same number, and runs the loop until the work ends. */
static void *run_thread(void *argument)
{
        struct standby_thread *standby = argument;
        unsigned idle_checks = 0;
        uint64_t previous_number = 0;

        (void)pthread_mutex_lock(&standby->mutex);
        while (!standby->must_end) {
                while (is_main_stuck(standby, previous_number))
                        standby->step(standby->context);

                if (standby->work_number == previous_number)
                        idle_checks++;
                else
                        idle_checks = 0;
                previous_number = standby->work_number;
                standby->is_asleep = idle_checks > IDLE_CHECKS_MAX;
                if (standby->is_asleep)
                        (void)pthread_cond_wait(&standby->wake, &standby->mutex);
                else
                        wait_for_next_check(standby);
        }
        (void)pthread_mutex_unlock(&standby->mutex);
        return NULL;
}

/* Signals belong to the main thread. */
static int start_thread(struct standby_thread *standby)
{
        sigset_t all, before;

        (void)sigfillset(&all);
        (void)pthread_sigmask(SIG_SETMASK, &all, &before);
        const int r = pthread_create(&standby->thread, NULL, run_thread, standby);
        (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
        if (r == 0)
                (void)pthread_setname_np(standby->thread, "stand-in");
        return r;
}

static void destroy_standby(struct standby_thread *standby)
{
        (void)pthread_mutex_destroy(&standby->mutex);
        (void)pthread_cond_destroy(&standby->wake);
        free(standby);
}

struct standby_thread *standby_thread_new(void (*step)(void *context), void *context)
{
        struct standby_thread *standby = alloc_zeroed(1, sizeof(*standby));
        pthread_condattr_t attributes;

        standby->step = step;
        standby->context = context;
        (void)pthread_mutex_init(&standby->mutex, NULL);
        (void)pthread_condattr_init(&attributes);
        (void)pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC);
        (void)pthread_cond_init(&standby->wake, &attributes);
        (void)pthread_condattr_destroy(&attributes);
        if (start_thread(standby) == 0)
                return standby;
        destroy_standby(standby);
        return NULL;
}

struct standby_thread *standby_thread_free(struct standby_thread *standby)
{
        if (!standby)
                return NULL;
        (void)pthread_mutex_lock(&standby->mutex);
        standby->must_end = true;
        (void)pthread_cond_signal(&standby->wake);
        (void)pthread_mutex_unlock(&standby->mutex);
        (void)pthread_join(standby->thread, NULL);
        destroy_standby(standby);
        return NULL;
}

void standby_thread_during(struct standby_thread *standby, void (*work)(void *context), void *context)
{
        (void)pthread_mutex_lock(&standby->mutex);
        standby->wants_loop_back = false;
        standby->is_main_busy = true;
        standby->work_number++;
        if (standby->is_asleep)
                (void)pthread_cond_signal(&standby->wake);
        (void)pthread_mutex_unlock(&standby->mutex);
        work(context);
        /* If the standby thread is running the loop, it holds the mutex. The flag makes it stop after its current step,
         * and taking the mutex waits for that. */
        standby->wants_loop_back = true;
        (void)pthread_mutex_lock(&standby->mutex);
        standby->is_main_busy = false;
        (void)pthread_mutex_unlock(&standby->mutex);
}
