#include "format/hold_record.h"

#include <inttypes.h>
#include <string.h>

#include "base/parse.h"

#define NO_CGROUP "-"
#define BY_COMMAND " +by-command"
#define NO_DAEMON " +no-daemon"

void hold_record_write(FILE *file, const struct hold_record *record)
{
        (void)fprintf(file, "%s\n%s %" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64 "\n", record->lock, record->client,
                      record->token, record->deadline_ms, record->margin_ms, record->session);
}

void hold_record_write_unit(FILE *file, const struct hold_record_unit *unit)
{
        (void)fprintf(file, "%s %s%s%s\n", unit->name, *unit->cgroup ? unit->cgroup : NO_CGROUP,
                      unit->by_command ? BY_COMMAND : "", unit->no_daemon ? NO_DAEMON : "");
}

static bool parse_numbers(const char *line, struct hold_record *record)
{
        char token[24], deadline[24], margin[24], session[24];

        return sscanf(line, "%36s %23s %23s %23s %23s", record->client, token, deadline, margin, session) == 5 &&
               parse_u64(token, &record->token) && parse_u64(deadline, &record->deadline_ms) &&
               parse_u64(margin, &record->margin_ms) && parse_u64(session, &record->session);
}

bool hold_record_read(FILE *file, struct hold_record *ret_record)
{
        char line[512];

        if (!fgets(line, sizeof(line), file))
                return false;
        const size_t length = strcspn(line, "\n");
        if (length == 0 || length >= sizeof(ret_record->lock))
                return false;
        (void)snprintf(ret_record->lock, sizeof(ret_record->lock), "%.*s", (int)length, line);
        return fgets(line, sizeof(line), file) && parse_numbers(line, ret_record);
}

bool hold_record_read_unit(FILE *file, struct hold_record_unit *ret_unit)
{
        char line[8192];

        while (fgets(line, sizeof(line), file)) {
                if (sscanf(line, "%255s %4095s", ret_unit->name, ret_unit->cgroup) != 2)
                        continue;
                if (strcmp(ret_unit->cgroup, NO_CGROUP) == 0)
                        *ret_unit->cgroup = 0;
                ret_unit->by_command = strstr(line, BY_COMMAND);
                ret_unit->no_daemon = strstr(line, NO_DAEMON);
                return true;
        }
        return false;
}
