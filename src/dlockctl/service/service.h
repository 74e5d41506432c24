/* service.h - the commands for services that run on one host of several.
 *
 *   service.c            lists the services, and has what the commands share
 *   add.c, remove.c      bind a unit to its lock, and undo that
 *   files.c              the drop-ins of a service
 *   links.c              the links that start a unit at boot
 *   options.c            would dlock-hold@ accept the options of the site?
 *   drain.c, marks.c     ask the holds of this host to give their services up; hold/hold_move.c does that */
#pragma once

#include <limits.h>

#include "dlockctl/tool.h"
#include "report/services.h"

/* Another host has the lock after ttl + kill-after + ttl / 20 + 1 s = 13 s. An election can add 1.5 s. */
#define SERVICE_TIMES "--ttl 10s --kill-after 1500ms"
#define SERVICE_UNIT_BYTES (LIMIT_UNIT_BYTES + 1)
#define SERVICE_TEXT_BYTES 16384
/* Between two readings, while a command waits for the holds. */
#define SERVICE_POLL_MS 100

/* The units that may have a drop-in, in the order in which their files are shown. */
enum part { PART_SERVICE, PART_HOLD, PART_CHECK, PART_ADDRESS, PARTS };

struct setup {
        char name[SERVICE_UNIT_BYTES];       /* "my-app" */
        char lock[DLOCK_NAME_MAX + 1];       /* "my/app" */
        char units[PARTS][SERVICE_UNIT_BYTES];
        char links[SERVICE_TEXT_BYTES];      /* lines for the drop-in of the service: see links.c */
};

/* A reading, and the name that this host has in it. */
struct view {
        struct services *services;
        char here[LIMIT_HOST_BYTES + 1];
};

extern const char service_details[], drain_details[], undrain_details[];
int command_service(struct tool *tool, char **operands);
int command_drain(struct tool *tool, char **operands);
int command_undrain(struct tool *tool, char **operands);

/* Functions that return an int return 0, or the exit status after a message. */

/* --- service.c --- */

/* Opens the handle. The view begins without services, and view_read then reads only those of services_add. */
int view_open(struct tool *tool, struct view *ret_view);
/* The same, but finds and reads all services. */
int view_open_all(struct tool *tool, struct view *ret_view);
int view_read(const struct tool *tool, struct view *view);
void view_close(struct view *view);
#define _cleanup_view_ _cleanup_(view_close)
/* The first entry of this host, or the last one of another host. NULL: there is none. */
const struct service_host *view_find_here(const struct view *view, const struct service_hosts *hosts);
const struct service_host *view_find_other(const struct view *view, const struct service_hosts *hosts);
/* "3 days", "2 h", "5 min". Returns buffer. */
const char *service_age(uint64_t ms, char buffer[48]);

bool systemd_runs(void);
/* SYSTEMCTL("stop", unit) */
#define SYSTEMCTL(...) systemctl_run((const char *[]){ __VA_ARGS__, NULL }, NULL)
int systemctl_run(const char *const words[], char output[SERVICE_TEXT_BYTES]);
/* A property of a unit; "": systemd did not answer. Valid until the next call. */
const char *systemctl_get(const char *unit, const char *property);
bool systemctl_is(const char *unit, const char *active_state);

/* --- files.c --- */

/* Fills setup for the unit that a person named, also by an alias. */
int setup_find(const char *typed, struct setup *ret_setup);
const char *setup_path(const struct setup *setup, enum part part, char path[PATH_MAX]);
/* False: there is no such file, and text is "". */
bool setup_read(const struct setup *setup, enum part part, char text[SERVICE_TEXT_BYTES]);
/* Replaces the drop-in. "" deletes it. */
int setup_write(const struct setup *setup, enum part part, const char *text);
/* Writes to disk what systemctl has changed. */
void setup_sync(void);

/* --- links.c --- */

/* Sets setup->links to the links that the drop-in remembers. */
void links_recall(struct setup *setup);
/* Adds the links that exist now. */
int links_collect(struct setup *setup);
/* One of the links has this path below /etc/systemd/system, or begins with it. */
bool links_have(const struct setup *setup, const char *path);
int links_disable(const struct setup *setup);
int links_restore(const struct setup *setup);

/* --- options.c, add.c, remove.c --- */

int service_check_options(const struct tool *tool, const struct setup *setup);
int service_add(struct tool *tool, struct setup *setup);
int service_remove(struct tool *tool, struct setup *setup);
/* The end of add and remove: the files of these parts, one bit each, and a line for people. host may be NULL. */
void service_tell(const struct tool *tool, const struct setup *setup, unsigned parts, const char *host,
                  const char *format, ...) TOOL_PRINTF(5, 6);
