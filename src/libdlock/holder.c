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

int holder_describe(struct dlock *dlock, const struct dlock_request *asked, struct request *request)
{
        struct holder holder = *find_process(dlock, asked->pid != 0 ? asked->pid : (uint32_t)getpid());
        size_t size = asked->note ? strnlen(asked->note, LIMIT_NOTE_BYTES + 1) : 0;

        if (size > LIMIT_NOTE_BYTES || (size > 0 && !name_is_clean_utf8(asked->note, size)))
                return set_error(dlock, -EINVAL, "invalid note: expected up to %d bytes of UTF-8 without control characters", LIMIT_NOTE_BYTES);
        if (size > 0)
                (void)memcpy(holder.note, asked->note, size + 1);
        holder_put(&request->holder_bytes, &holder);
        request->holder = (struct holder_view){ .data = request->holder_bytes.data, .size = (uint16_t)request->holder_bytes.size };
        return 0;
}
