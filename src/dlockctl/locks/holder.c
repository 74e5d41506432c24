#include "holder.h"

#include <inttypes.h>

#include "base/text.h"
#include "dlockctl/table.h"
#include "dlockctl/user_text.h"

/* The answer has come already, so the holder is not worth a long wait. */
#define HOLDER_MS 1000

const struct dlock_row *holder_find(const struct tool *tool, const struct dlock_answer *answer)
{
        char lock[DLOCK_NAME_MAX + 1];
        const struct dlock_request request = { .operation = DLOCK_OP_SHOW,
                                               .lock = lock,
                                               .after_token = answer->token - 1,
                                               .limit = 1,
                                               .timeout_ms = HOLDER_MS };
        struct dlock_answer shown;

        (void)snprintf(lock, sizeof(lock), "%s", answer->lock);
        if (dlock_ask(tool->dlock, &request, &shown) < 0 || shown.outcome != DLOCK_YES || shown.count == 0)
                return NULL;
        return shown.rows->token == request.after_token + 1 ? shown.rows : NULL;
}

void holder_print(const struct tool *tool, const struct dlock_answer *answer, const struct dlock_row *hold,
                  const char *verdict)
{
        char text[1024] = "", who[USER_TEXT_SIZE] = "", host[USER_TEXT_SIZE], others[32], mode[24], held[48];

        if (hold)
                (void)user_text_format(hold->user, user_text_host(hold->host, hold->host_verified, host), who);
        (void)user_text_add_client(who, answer->owner);
        text_add(text, sizeof(text), "%s: %s by %s", answer->lock, verdict, *who ? who : "a client");
        if (hold)
                text_add(text, sizeof(text), " for %s", tool_duration(hold->held_ms, held));
        text_add(text, sizeof(text), "%s%s, token %" PRIu64, tool_others(answer->holders, others),
                 tool_mode(answer->slots, mode), answer->token);
        if (hold && *hold->note)
                text_add(text, sizeof(text), ": %s", hold->note);
        table_print_wrapped(text);
        if (tool->verbose) {
                (void)printf("  owner ");
                tool_print_line(answer->owner);
        }
}
