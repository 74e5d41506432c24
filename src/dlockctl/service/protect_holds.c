/* protect_holds.c - finds the locks of a hold unit, and reserves them for its user. */
#include "protect_holds.h"

#include <string.h>
#include <unistd.h>

#include "base/text.h"
#include "hold_options.h"
#include "protect.h"
#include "report/reservation.h"

/* The pause between two attempts while the cluster does not answer. */
#define RETRY_S 5

/* Returns false if the cluster has not answered. default_servers may be nullptr. */
static bool reserve_locks(const struct tool *tool, const char *unit, const char *default_servers)
{
        _cleanup_dlock_ struct dlock *dlock = nullptr;

        /* The rule would keep such a unit out. */
        if (strcmp(systemctl_get(unit, "User"), HOLD_USER) != 0)
                return true;

        const struct hold_locks locks = hold_options_find_locks(unit);

        if (tool_new_handle(tool, locks.servers ?: default_servers, &dlock) != EXIT_YES)
                return true;
        for (size_t i = 0; i < locks.count; i++) {
                const struct reservation result = reservation_make(dlock, PROTECT_ANSWER_MS, locks.names[i], HOLD_USER);

                if (result.outcome == RESERVATION_UNKNOWN)
                        return false;
                /* A guest is refused. The same hold unit on a member sets the rule. */
                if (result.outcome == RESERVATION_REFUSED)
                        tool_warn("cannot give the lock %s a rule: %s", locks.names[i], result.failure);
                if (result.has_set_rule)
                        protect_tell_of_rule(locks.names[i]);
        }
        return true;
}

void service_protect(struct tool *tool, char **operands)
{
        for (;;) {
                PHRASE_SCOPE;

                if (reserve_locks(tool, phrase(HOLD_UNIT_PREFIX "%s.service", operands[0]), tool->servers))
                        return;
                (void)sleep(RETRY_S);
        }
}

void protect_holds_in_new_cluster(const struct tool *tool, const char *socket)
{
        const char *pattern = HOLD_UNIT_PREFIX "*";
        const char *const words[] = { "list-units", "--plain", "--no-legend", "--full", pattern, nullptr };
        const char *listing;

        if (socket[0] == '\0' || !systemd_runs() || systemctl_try(words, &listing) != 0)
                return;
        (void)fflush(stdout);

        char *lines = phrase("%s", listing);

        FOREACH_LINE(line, lines) {
                const char *unit = phrase("%.*s", (int)strcspn(line, " "), line);

                if (text_after(unit, HOLD_UNIT_PREFIX) && !reserve_locks(tool, unit, socket))
                        tool_warn("the lock of %s has no rule yet: run \"dlockctl allow LOCK " HOLD_USER "\"", unit);
        }
        /* While the path unit is active, this start causes no reboot that would not come anyway. */
        if (SYSTEMCTL_TRY("is-active", "--quiet", "dlock-reboot.path") == 0)
                (void)SYSTEMCTL("start", "--no-block", "dlock-reboot.service");
}
