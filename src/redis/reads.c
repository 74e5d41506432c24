#include "redis/reads.h"

#include <string.h>

struct key *reads_find_missing(struct keys *keys)
{
        for (size_t i = 0; i < keys->count; i++)
                if (!keys->at[i].has_valid_read)
                        return &keys->at[i];
        return NULL;
}

void reads_forget(struct keys *keys)
{
        for (size_t i = 0; i < keys->count; i++)
                keys->at[i].has_valid_read = false;
}

static void pass_on_one(struct key *ended, struct key *next, uint64_t next_arrival)
{
        if (ended->has_valid_read && ended->read_sequence > next_arrival)
                key_take_read(next, ended);

        /* The next command may change the key, so those behind it must not get this read. */
        ended->has_valid_read = false;
}

void reads_pass_on(struct keys *ended, struct keys *next, uint64_t next_arrival)
{
        for (size_t i = 0; i < next->count; i++)
                for (size_t j = 0; j < ended->count; j++)
                        if (strcmp(next->at[i].lock, ended->at[j].lock) == 0)
                                pass_on_one(&ended->at[j], &next->at[i], next_arrival);
}
