/* hasty.c - linked into a dlockctl for which each absence of a member counts 30 times. So five minutes pass in ten
 * seconds, while the nodes keep their real clocks and leases. The pauses of --prefer pass as quickly. */
#include "base/os/clock.h"
#include "report/links.h"

#define HASTE 30

/* system.mk lets prefer_loop.c call this instead of clock_boottime_ms. */
uint64_t hasty_boottime_ms(void);

uint64_t hasty_boottime_ms(void)
{
        return HASTE * clock_boottime_ms();
}

void __real_links_find(const char *links, uint64_t member, struct member_link *ret_link);
void __wrap_links_find(const char *links, uint64_t member, struct member_link *ret_link);

void __wrap_links_find(const char *links, uint64_t member, struct member_link *ret_link)
{
        __real_links_find(links, member, ret_link);
        if (ret_link->absent_ms > 0)
                ret_link->absent_ms *= HASTE;
}
