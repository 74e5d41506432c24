#include "web/http/headers.h"

#include <string.h>

#include "base/alloc.h"
#include "base/cleanup.h"
#include "base/text.h"

/* Every answer has them, unless its route sets others. The dashboard needs a policy of its own. */
static const struct {
        const char *name, *value;
} usual[] = {
        { "Cache-Control", "no-store" },
        { "Content-Security-Policy", "default-src 'none'; frame-ancestors 'none'" },
        { "Cross-Origin-Resource-Policy", "same-origin" },
        { "Referrer-Policy", "no-referrer" },
        { "X-Content-Type-Options", "nosniff" },
};

void headers_add(struct headers *headers, const char *name, const char *value)
{
        if (headers->count == HEADERS_MAX)
                abort();

        headers->at[headers->count].name = alloc_text(name, strlen(name));
        headers->at[headers->count].value = alloc_text(value, strlen(value));
        headers->count++;
}

void headers_done(struct headers *headers)
{
        for (size_t i = 0; i < headers->count; i++) {
                free(headers->at[i].name);
                free(headers->at[i].value);
        }
}

void headers_apply(const struct headers *headers, struct MHD_Response *response)
{
        for (size_t i = 0; i < headers->count; i++)
                (void)MHD_add_response_header(response, headers->at[i].name, headers->at[i].value);

        for (size_t i = 0; i < ARRAY_SIZE(usual); i++)
                if (!MHD_get_response_header(response, usual[i].name))
                        (void)MHD_add_response_header(response, usual[i].name, usual[i].value);
}

void headers_append_usual(char *text, size_t size)
{
        for (size_t i = 0; i < ARRAY_SIZE(usual); i++)
                text_add(text, size, "%s: %s\r\n", usual[i].name, usual[i].value);
}
