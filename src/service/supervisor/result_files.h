/* result_files.h - writes the files in which the supervisor leaves its results for other programs (format/mark.h).
 *
 *   NAME.state   what the service does on this host
 *   NAME         the "mark", which says that the service is unhealthy on this host
 *   NAME.tried   the result of a single run of the check
 *   NAME+runs    when the service was last seen to work, for the jobs that follow it (service/runs_file.h)
 *   NAME+start   the allowance of the next start (allowance.h). It is in /var/lib, so that it outlasts a reboot
 *
 * Each file with a text is replaced atomically. A failure is only logged. */
#pragma once

#include "mark_choice.h"

struct result_files {
        int directory;
        const char *name;                /* the name of the service, without ".service" */
        char state[SERVICE_STATE_BYTES]; /* the text that was last written to NAME.state */
        uint64_t allowance_ms;           /* what NAME+start has; 0: there is no such file */
};

/* The directory stays open until the process ends. If it cannot be opened, each write fails. */
struct result_files result_files_open(const char *directory, const char *name);
/* Writes NAME.state if the state has changed, or if somebody has deleted the file. Returns true if it has changed. */
bool result_files_put_state(struct result_files *files, const struct service_state *state);
/* Writes to NAME.state that no supervisor runs. */
void result_files_put_not_watched(const struct result_files *files);
/* Writes or deletes the mark. It is written again after each failure, because a mark that is too old is ignored. */
void result_files_put_mark(const struct result_files *files, const struct mark_choice *mark);
void result_files_put_confirmation(const struct result_files *files, uint64_t confirmed_at_ms);
/* Returns true if a job waits for a newer confirmation. */
bool result_files_is_check_awaited(const struct result_files *files);
void result_files_put_tried(const struct result_files *files, const char *check_result);
/* Returns the allowance that an earlier supervisor has left, or 0. */
uint64_t result_files_read_allowance(struct result_files *files);
/* Writes the allowance if it has changed, and then returns true. 0 deletes the file. */
bool result_files_put_allowance(struct result_files *files, uint64_t allowance_ms);
