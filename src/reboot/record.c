/* record.c - stores the last reboots of this host, to detect a loop in which each boot asks for another reboot.
 *
 * Two counters rise with each reboot. Both begin anew if the next reboot is asked for more than an hour later.
 *
 * - in_a_row finds a host that needs another reboot as soon as it is back. record_end_streak resets it when the host is
 *   back and needs none.
 * - "lately" finds a program that asks only some minutes after each boot, when in_a_row is 0 again. That looks the same
 *   as several real upgrades, so its limit is higher. */
#include "record.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/phrase.h"

/* A reboot that is asked for within this time after the last one may be part of a loop. */
#define SOON_S 3600
#define IN_A_ROW_MAX 2
#define LATELY_MAX 5

static FILE *open_record(const char *mode)
{
        const char *directory = getenv("XDG_STATE_HOME"), *home = getenv("HOME");

        if (directory)
                return fopen(phrase("%s/last-reboot", directory), mode);
        return fopen(phrase("%s/.local/state/last-reboot", home ? home : "/root"), mode);
}

void record_load(struct record *ret_record)
{
        PHRASE_SCOPE;
        _cleanup_fclose_ FILE *file = open_record("re");
        char line[96], *rest = line;

        *ret_record = (struct record){ .token = 0 };
        if (!file || !fgets(line, sizeof(line), file))
                return;
        ret_record->token = strtoull(rest, &rest, 10);
        ret_record->time = strtoull(rest, &rest, 10);
        ret_record->in_a_row = (unsigned)strtoul(rest, &rest, 10);
        ret_record->lately = (unsigned)strtoul(rest, &rest, 10);
        if (*rest != '\n')
                *ret_record = (struct record){ .token = 0 };
}

int record_save(const struct record *record)
{
        FILE *file = open_record("we");

        if (!file)
                return -errno;
        (void)fprintf(file, "%" PRIu64 " %" PRIu64 " %u %u\n", record->token, record->time, record->in_a_row,
                      record->lately);
        return fclose(file) == 0 ? 0 : -errno;
}

/* A host without a battery for its clock boots with a time in the past. So a time before the last reboot also counts as
 * soon after it. */
static bool is_soon(const struct record *record, uint64_t needed_at)
{
        return needed_at < record->time + SOON_S;
}

struct record record_add_reboot(struct record record, uint64_t needed_at, uint64_t now)
{
        if (!is_soon(&record, needed_at))
                record.in_a_row = record.lately = 0;
        record.time = now;
        record.in_a_row++;
        record.lately++;
        return record;
}

void record_end_streak(struct record *record)
{
        if (record->in_a_row == 0)
                return;
        record->in_a_row = 0;
        (void)record_save(record);
}

unsigned record_futile_reboots(const struct record *record, uint64_t needed_at)
{
        if (!is_soon(record, needed_at))
                return 0;
        if (record->in_a_row >= IN_A_ROW_MAX)
                return record->in_a_row;
        return record->lately >= LATELY_MAX ? record->lately : 0;
}
