#include "report/service_pause.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/phrase.h"
#include "base/text.h"
#include "report/job_words.h"

#define PAUSE_KEY "paused="

const char *service_pause_format(const struct service_host *holder)
{
        return phrase(PAUSE_KEY "%" PRIu64 " %s", holder->token, holder->name);
}

bool service_pause_parse(const char *state, struct paused_host *ret_host)
{
        const char *value = text_after(state, PAUSE_KEY);
        char *rest;

        if (!value)
                return false;

        const uint64_t token = strtoull(value, &rest, 10);

        if (token == 0 || rest[0] != ' ')
                return false;
        ret_host->token = token;
        (void)snprintf(ret_host->name, sizeof(ret_host->name), "%s", rest + 1);
        return true;
}

bool service_pause_admits(const struct paused_host *host, uint64_t token, const char *name)
{
        return token == host->token || strcmp(name, host->name) == 0;
}

const struct service_host *service_pause_find_holder(const struct service *service)
{
        for (size_t i = 0; i < service->holders.count; i++) {
                const struct service_host *holder = &service->holders.all[i];

                if (service_pause_admits(&service->paused_on, holder->token, holder->name))
                        return holder;
        }
        return nullptr;
}

const char *service_pause_describe(const struct service *service)
{
        const struct service_host *pause = &service->pause;
        /* Only root can pause a service. */
        char *text = phrase("%s is paused on %s, by root@%s since %s", service->name, service->paused_on.name,
                            pause->name, jobs_when(pause->since_wall_ms));

        return pause->note[0] != '\0' ? phrase_add(&text, ": %s", pause->note) : text;
}
