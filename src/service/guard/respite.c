#include "respite.h"

/* Any program can call itself dlockctl, and could put off its own end for ever by starting new processes. So new
 * processes put it off only this many times. */
#define EXTENSIONS_MAX 10

uint64_t respite_update(struct respite *respite, enum command_state command, uint64_t now_ms)
{
        if (!respite->has_begun)
                *respite = (struct respite){ .has_begun = true, .begun_at_ms = now_ms };
        switch (command) {
        case COMMAND_GONE:
                break;
        case COMMAND_MAY_RUN:
                if (respite->extensions < EXTENSIONS_MAX) {
                        respite->begun_at_ms = now_ms;
                        respite->extensions++;
                }
                break;
        case COMMAND_SURVIVES:
                /* This has no limit, because a process that outlasts SIGKILL still needs its lock. */
                respite->begun_at_ms = now_ms;
                break;
        }
        return now_ms - respite->begun_at_ms;
}
