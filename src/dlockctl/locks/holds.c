/* holds.c - the holds of one lock, for a command that needs one of them. */
#include <inttypes.h>
#include <string.h>

#include "base/text.h"
#include "dlockctl/user_text.h"
#include "own_holds.h"

#define NAMED_MAX 16

static void add_to_text(struct tool_holds *holds, const struct dlock_row *row, bool with_name)
{
        char who[USER_TEXT_SIZE], host[USER_TEXT_SIZE];

        text_add(holds->text, sizeof(holds->text), "%s%" PRIu64, *holds->text ? ", " : "", row->token);
        if (with_name)
                text_add(holds->text, sizeof(holds->text), " of %.80s",
                         user_text_format(row->user, user_text_host(row->host, row->host_verified, host), who));
}

static void add_page(const struct tool *tool, struct tool_holds *holds, const struct dlock_answer *answer, const char *client)
{
        for (size_t i = 0; i < answer->count; i++) {
                const struct dlock_row *row = &answer->rows[i];

                if (client && (strcmp(row->owner, client) != 0 || own_holds_judge(tool, row->lock, row->token, row->pid) != OWN_HOLDS_USABLE))
                        continue;
                if (holds->count == 0)
                        holds->first = row->token;
                if (holds->count < NAMED_MAX / (client ? 1 : 2))
                        add_to_text(holds, row, !client);
                else if (!strstr(holds->text, " ..."))
                        text_add(holds->text, sizeof(holds->text), " ...");
                holds->count++;
        }
}

int tool_find_holds(const struct tool *tool, const char *lock, const char *client, struct tool_holds *ret_holds)
{
        struct dlock_request request = { .operation = DLOCK_OP_SHOW, .lock = lock, .consistent = 1 };
        struct dlock_answer answer;
        int code;

        *ret_holds = (struct tool_holds){ .count = 0 };
        do {
                code = tool_request(tool, &request, &answer);
                if (code > EXIT_NO)
                        return code;
                add_page(tool, ret_holds, &answer, client);
                if (answer.count > 0)
                        request.after_token = answer.rows[answer.count - 1].token;
        } while (answer.more);
        return 0;
}
