/* headers.h - the headers of an answer: those of its route, and the usual ones that protect a browser. */
#pragma once

#include <microhttpd.h>

#define HEADERS_MAX 8

/* A zeroed list is empty. It owns copies of the texts. */
struct headers {
        struct {
                char *name, *value;
        } at[HEADERS_MAX];
        size_t count;
};

/* Aborts above HEADERS_MAX. */
void headers_add(struct headers *headers, const char *name, const char *value);
void headers_done(struct headers *headers);
/* Adds them to the response, and then the usual ones that it lacks. */
void headers_apply(const struct headers *headers, struct MHD_Response *response);
/* Appends the usual ones to a string, as lines of HTTP. */
void headers_append_usual(char *text, size_t size);
