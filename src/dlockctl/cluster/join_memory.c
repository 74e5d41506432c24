/* join_memory.c - hides the files of libdlock, by naming a directory for them that cannot exist. */
#include "join_memory.h"

#include <stdlib.h>
#include <string.h>

#include "base/id128.h"
#include "base/phrase.h"

#define VARIABLE "XDG_STATE_HOME"

/* The value that the user has given it. libdlock takes "" for none. */
static const char *real_directory = "";

void join_memory_hide(void)
{
        real_directory = phrase("%s", getenv(VARIABLE) ?: "");
        (void)setenv(VARIABLE, "/proc/self/none", 1);
}

static void show_memory(void)
{
        (void)setenv(VARIABLE, real_directory, 1);
}

void join_memory_forget(struct dlock *dlock)
{
        show_memory();
        (void)dlock_forget_cluster(dlock);
}

void join_memory_forget_other(struct dlock *dlock, const char *cluster)
{
        char remembered[ID128_TEXT_BYTES];

        show_memory();
        if (dlock_get_cluster(dlock, remembered, sizeof(remembered)) == 0 && strcmp(remembered, cluster) != 0)
                (void)dlock_forget_cluster(dlock);
}
