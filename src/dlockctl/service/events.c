#include "events.h"

#include <stdio.h>

#include "dlockctl/script.h"
#include "dlockctl/table.h"
#include "report/words.h"

enum column { COLUMN_WHEN = 1, COLUMN_WHAT, COLUMN_HOSTS, COLUMN_DOWN, COLUMN_WHY };

static void add_row(struct table *table, const struct service_event *event)
{
        const char *const cells[] = {
                words_time(event->wall_ms),         service_event_name_kind(event), service_event_name_hosts(event),
                service_event_name_downtime(event), service_event_explain(event),
        };

        table_add(table, cells);
        /* People ask for the cause, so a narrow terminal must not cut it. */
        table_mark_vital(table);
        if (service_event_is_unplanned(event))
                table_mark_bad(table, COLUMN_WHAT);
}

void events_print(const struct service *service)
{
        static const char *const titles[] = { "WHEN", "WHAT", "HOST", "DOWN", "WHY", nullptr };
        const struct service_events *events = service->events;
        struct table table = {
                .titles = titles,
                .whole = COLUMN_WHEN,
                .state = COLUMN_DOWN,
                .prose = COLUMN_WHY,
                .spare = { COLUMN_WHAT },
        };

        if (events->since_wall_ms == 0)
                return;
        if (events->count == 0) {
                tool_say("%s has had no move, restart or outage since %s.", service->name,
                         words_time(events->since_wall_ms));
                return;
        }
        (void)putchar('\n');
        tool_say("The last moves, restarts and outages of %s:", service->name);
        for (size_t i = events->count; i-- > 0;)
                add_row(&table, &events->all[i]);
        table_print(&table, table_terminal_columns());
}
