#include "web/http/oversize.h"

#include <string.h>

#include "base/text.h"
#include "web/http/server_internal.h"

static const struct {
        unsigned status;
        const char *detail; /* must need no escapes in JSON */
} refusals[] = {
        [OVERSIZE_TARGET] = { 414, "The address is too long." },
        [OVERSIZE_HEADERS] = { 431, "The headers are too long." },
        [OVERSIZE_BODY] = { 413, "The body is too large." },
};

/* Each value of the query costs libmicrohttpd extra memory, so each "&" counts for more than a byte. */
bool oversize_is_in_target(const char *target)
{
        size_t size = 0;

        for (size_t i = 0; target[i] != '\0'; i++)
                size += target[i] == '&' ? WEB_HEADER_ENTRY_BYTES : 1;
        return size > WEB_HEADERS_BYTES_MAX;
}

/* libmicrohttpd needs memory for their text, for an entry for each value, and for a second copy of the cookies. */
bool oversize_is_in_headers(struct MHD_Connection *connection)
{
        const enum MHD_ValueKind kinds = MHD_HEADER_KIND | MHD_COOKIE_KIND | MHD_GET_ARGUMENT_KIND;
        const char *cookies = MHD_lookup_connection_value(connection, MHD_HEADER_KIND, "Cookie");
        size_t size = MHD_get_connection_info(connection, MHD_CONNECTION_INFO_REQUEST_HEADER_SIZE)->header_size;

        size += WEB_HEADER_ENTRY_BYTES * (size_t)MHD_get_connection_values(connection, kinds, NULL, NULL);
        if (cookies)
                size += strlen(cookies);
        return size > WEB_HEADERS_BYTES_MAX;
}

void oversize_refuse(int fd, enum oversize part)
{
        const unsigned status = refusals[part].status;
        const char *detail = refusals[part].detail;
        const char *title = MHD_get_reason_phrase_for(status);
        char body[256] = "", text[1024] = "";

        server_log_limit(detail);
        text_add(body, sizeof(body),
                 "{\"type\":\"urn:dlock:problem:too-large\",\"title\":\"%s\",\"status\":%u,\"detail\":\"%s\","
                 "\"cause\":\"invalid\",\"temporary\":false}",
                 title, status, detail);
        text_add(text, sizeof(text), "HTTP/1.1 %u %s\r\nConnection: close\r\n", status, title);
        headers_append_usual(text, sizeof(text));
        text_add(text, sizeof(text), "Content-Type: application/problem+json\r\nContent-Length: %zu\r\n\r\n%s",
                 strlen(body), body);
        (void)send(fd, text, strlen(text), 0);
        (void)shutdown(fd, SHUT_WR);
}
