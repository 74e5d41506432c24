/* stop_locks.h - the locks with which the cluster remembers "dlockctl service stop".
 *
 * Besides its own lock, a service has a "stop lock". It is acquired without a lease, so it outlasts all reboots. While
 * it is held, no host runs the service (hold/hold_stop.c). "service start" breaks it, so that works on any host, and
 * the history names who did it.
 *
 * A stop also ends when all hosts have removed the service. The queue of the service's lock normally shows which hosts
 * have the service, but they leave that queue during a stop. So each of them is first "recorded", by one more lock.
 * "service remove" breaks the lock of its own host, and the last one ends the stop.
 *
 * Either all hosts are recorded, or none is. In the second case only "service start" ends the stop, because a host that
 * was overlooked would otherwise start the service (ADD-ONS.md V11).
 *
 * "setup" has the names of the service. If the cluster does not answer, these functions exit with a message, unless
 * their comment says otherwise. */
#pragma once

#include "view.h"

/* "service pause" holds the stop lock too (report/service_pause.h). */
struct stop {
        enum { STOP_NONE, STOP_ALL_HOSTS, STOP_PAUSE } kind;
        struct paused_host paused_on; /* with STOP_PAUSE */
};

/* Says why the stop lock is held. Returns STOP_NONE also if the cluster does not answer. */
struct stop stop_read(const struct tool *tool, const struct setup *setup);
/* Returns true for STOP_ALL_HOSTS. */
bool service_is_stopped(const struct tool *tool, const struct setup *setup);
/* Exits with a message if this is a pause. */
void stop_refuse_pause(const struct setup *setup, const struct stop *stop);

/* Records the holders and waiters of the view's one service, and the drained hosts. Returns false if a request fails.
 * The caller must then call stop_forget_hosts(). */
bool stop_record_hosts(const struct tool *tool, const struct setup *setup, const struct view *view);
void stop_forget_hosts(const struct tool *tool, const struct setup *setup);

/* Acquires the stop lock. The state of a stop names the last holder, so that this host can go first afterwards. reason
 * and state may be NULL. */
void stop_begin(const struct tool *tool, const struct setup *setup, const char *reason, const char *state);
/* Breaks the stop lock, and forgets all hosts. If the stop has only just begun, this first sleeps for some seconds.
 * The history names the command. */
void stop_end(const struct tool *tool, const struct setup *setup, const char *command);

/* Records a host that adds a stopped service, unless this stop has no recorded hosts. */
void stop_add_host(const struct tool *tool, const struct setup *setup, const char *host);

struct stop_farewell {
        bool was_last_host;
        const char *sentence; /* for people, with a space in front; the caller does not free it */
};

/* The sentence for a stop that has no recorded hosts, and so outlasts each removal. */
const char *stop_describe_rest(const struct setup *setup);
/* Forgets a host that removes a stopped service, and ends the stop if it was the last one. */
struct stop_farewell stop_drop_host(const struct tool *tool, const struct setup *setup, const char *host);
