/* prefer_loop.c - dlockctl service move --when-due: brings a service back to this host, which has --prefer.
 *
 * The supervisor of the service keeps this running. Every two seconds it reads who holds the service's lock, and asks
 * preference_judge() whether a move is due.
 *
 * A "probation" follows each move. A failure in that time doubles the wait before the next move (prefer.h). The number
 * of failures is kept in a file, so that a host that keeps crashing does not keep taking the service. */
#include <fcntl.h>
#include <poll.h>
#include <string.h>

#include "base/os/clock.h"
#include "base/os/file.h"
#include "base/parse.h"
#include "dlockctl/host/marks.h"
#include "move.h"
#include "prefer.h"
#include "service.h"

#define POLL_MS 2000
/* Between two tries to reach a node. */
#define RECONNECT_MS 10000

/* --- files ---
 *
 * mark_read() works for any small file. It returns the first line as "reason", and the age of the file. */

/* A crash during the probation is a failure too, so the file counts it in advance. */
static void save_failures(const char *path, const struct preference *preference)
{
        const unsigned possible_failure = preference->probation != PROBATION_NONE ? 1 : 0;
        const char *text = phrase("%u\n", preference->failures + possible_failure);

        if (file_has_text(path, text))
                return;

        /* file_replace() would need a system call that the sandbox forbids. */
        _cleanup_close_ int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_SYNC | O_CLOEXEC, 0644);
        if (fd >= 0)
                (void)file_write(fd, text, strlen(text));
}

static unsigned load_failures(const char *path)
{
        struct mark file;
        uint64_t failures;

        if (!mark_read(path, &file) || !parse_u64(file.reason, &failures))
                return 0;
        return (unsigned)MIN(failures, (uint64_t)PREFERENCE_FAILURES_MAX);
}

/* --prefer is stored in the supervisor's drop-in, so the age of that file says for how long it has been set. */
static uint64_t read_set_for_ms(const struct setup *setup)
{
        struct mark drop_in = { .age_ms = UINT64_MAX };

        (void)mark_read(drop_in_path(setup->units[PART_CHECK]), &drop_in);
        return drop_in.age_ms;
}

/* --- the loop --- */

/* A failed reading prints nothing, because the unit that holds the lock reports an outage already. */
static void read_silently(const struct tool *tool, struct view *view)
{
        struct dlock_answer answer;

        services_again(view->services);
        if (services_ask(view->services, tool->dlock, &answer) < 0 || answer.outcome != DLOCK_YES)
                view->services->unsure = true;
}

/* Returns true if the service then runs on this host. */
static bool move_here(const struct tool *tool, struct view *view, const struct service_host *from)
{
        const struct service *service = view_service(view);

        tool_warn("moving %s from %s to this preferred host", service->name, from->name);

        const struct move move = {
                .tool = tool,
                .view = view,
                .from = *from,
                .to = *view_find_here(view, &service->next),
                .begin_ms = clock_boottime_ms(),
        };
        return move_carry_out(&move) == EXIT_YES;
}

void preference_follow(struct tool *tool, const struct setup *setup)
{
        /* Any end of the supervisor deletes this file, so only a crash of the host leaves it behind. */
        const char *failures_path = phrase(MARK_CRASH, setup->name);
        struct preference preference = { .failures = load_failures(failures_path) };
        struct view view;

        while (view_open(tool, &view) != EXIT_YES)
                (void)poll(NULL, 0, RECONNECT_MS);
        services_add(view.services, setup->name, setup->lock);

        for (;;) {
                PHRASE_SCOPE;

                read_silently(tool, &view);
                const uint64_t set_for_ms = read_set_for_ms(setup);
                const struct service_host *from = preference_judge(&preference, &view, set_for_ms, clock_boottime_ms());

                if (from) {
                        preference_begin_probation(&preference);
                        save_failures(failures_path, &preference);
                        if (!move_here(tool, &view, from))
                                preference_count_failure(&preference);
                } else {
                        save_failures(failures_path, &preference);
                }
                (void)poll(NULL, 0, POLL_MS);
        }
}
