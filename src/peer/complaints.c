/* complaints.c - logs lines that any process on the network can cause, at a limited rate. */
#include "peer/complaints.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/diag.h"
#include "peer/internal.h"

#define COMPLAINTS_PER_MINUTE 10
#define MINUTE_MS 60000

void peer_hub_complain(struct peer_hub *hub, const char *format, ...)
{
        struct complaints *complaints = &hub->complaints;
        char text[sizeof(complaints->last)];
        va_list arguments;

        va_start(arguments, format);
        (void)vsnprintf(text, sizeof(text), format, arguments);
        va_end(arguments);
        if (hub->now - complaints->minute_began_at >= MINUTE_MS) {
                complaints->minute_began_at = hub->now;
                complaints->count = 0;
        } else if (strcmp(text, complaints->last) == 0) {
                return;
        }
        (void)snprintf(complaints->last, sizeof(complaints->last), "%s", text);
        complaints->count++;
        if (complaints->count <= COMPLAINTS_PER_MINUTE)
                diag_notice("%s", text);
        if (complaints->count == COMPLAINTS_PER_MINUTE)
                diag_notice("further lines about strangers are not logged in this minute");
}
