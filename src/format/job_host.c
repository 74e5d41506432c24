#include "format/job_host.h"

#include <stdio.h>
#include <string.h>

#define WITH " --with "

bool job_host_format(const char *schedule, const char *service, char ret_text[JOB_HOST_TEXT_BYTES])
{
        const int size =
                snprintf(ret_text, JOB_HOST_TEXT_BYTES, "%s%s%s", schedule, service ? WITH : "", service ?: "");

        return size < JOB_HOST_TEXT_BYTES;
}

void job_host_parse(char text[JOB_HOST_TEXT_BYTES], char ret_service[JOB_HOST_TEXT_BYTES])
{
        char *option = strstr(text, WITH);

        ret_service[0] = '\0';
        if (!option)
                return;
        (void)snprintf(ret_service, JOB_HOST_TEXT_BYTES, "%s", option + strlen(WITH));
        *option = '\0';
}
