#include "status.h"

#include <string.h>
#include <systemd/sd-daemon.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/diag.h"
#include "base/phrase.h"

static char *last_logged;

void status_show(const char *text)
{
        (void)sd_notifyf(0, "STATUS=%s", text);
        if (last_logged && strcmp(last_logged, text) == 0)
                return;
        diag_notice("%s", text);
        free(last_logged);
        last_logged = alloc_text(text, strlen(text));
}

void status_show_and_pause(const char *text)
{
        status_show(text);
        (void)sleep(PAUSE_S);
}

void status_forget(void)
{
        free(TAKE_POINTER(last_logged));
}

const char *status_describe_failure(struct dlock *dlock, int r, const struct dlock_answer *answer)
{
        if (r == 0 && (answer->outcome == DLOCK_YES || answer->outcome == DLOCK_NO))
                return NULL;
        if (r == 0 && DLOCK_IS_FORBIDDEN(answer))
                return phrase("%s: refused: %s", answer->lock, answer->reason);
        return phrase("dlock does not answer: %s", r < 0 ? dlock_get_error(dlock) : answer->reason);
}
