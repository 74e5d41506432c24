/* hurried.c - linked into a dlockctl whose "run --at" does not pause between its attempts.
 *
 * After each ATTEMPTS attempts, it prints how many bytes the process has allocated. */
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "dlockctl/lease/lease.h"

void __real_lease_pause(struct lease *lease, uint64_t until_ms);
void __wrap_lease_pause(struct lease *lease, uint64_t until_ms);

void __wrap_lease_pause(struct lease *lease, _unused_ uint64_t until_ms)
{
        static unsigned long count;
        const char *attempts = getenv("ATTEMPTS");

        __real_lease_pause(lease, 0);
        if (attempts && ++count % strtoul(attempts, NULL, 10) == 0)
                (void)dprintf(STDOUT_FILENO, "%zu\n", mallinfo2().uordblks);
}
