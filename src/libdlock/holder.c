/* holder.c - what a client says of itself when it asks for a lock: for people, and only what costs nothing to find out. */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "base/name.h"
#include "libdlock/internal.h"
#include "libdlock/system.h"

/* Usually it is the same process each time. */
static const struct holder *find_process(struct dlock *dlock, uint32_t pid)
{
        if (dlock->holder.pid != pid)
                process_describe(pid, &dlock->holder);
        return &dlock->holder;
}

static int set_text(struct dlock *dlock, char *field, const char *text, size_t size_max, const char *what)
{
        size_t size = text ? strnlen(text, size_max + 1) : 0;

        if (size == 0)
                return 0;
        if (size > size_max || !name_is_clean_utf8(text, size))
                return set_error(dlock, -EINVAL,
                                 "invalid %s: expected up to %zu bytes of UTF-8 without control characters", what,
                                 size_max);
        (void)memcpy(field, text, size + 1);
        return 0;
}

int holder_describe(struct dlock *dlock, const struct dlock_request *asked, struct request *request)
{
        struct holder holder = { .pid = 0 };
        int r = 0;

        if (operation_has(asked->operation, OPERATION_NAMES_HOLDER)) {
                holder = *find_process(dlock, asked->pid != 0 ? asked->pid : (uint32_t)getpid());
                r = set_text(dlock, holder.note, asked->note, LIMIT_NOTE_BYTES, "note");
        }
        /* The state of a pause is its reason. */
        const bool is_pause = asked->operation == DLOCK_OP_DUE && asked->due && asked->due->kind == DLOCK_DUE_PAUSE;

        if (r == 0 && (is_pause || operation_has(asked->operation, OPERATION_HAS_STATE)))
                r = set_text(dlock, holder.state, asked->state, LIMIT_STATE_BYTES, "state");
        if (r < 0)
                return r;
        holder_put(&request->holder_bytes, &holder);
        request->holder = (struct holder_view){ .data = request->holder_bytes.data, .size = (uint16_t)request->holder_bytes.size };
        return 0;
}
