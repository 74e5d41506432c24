/* internal.h - what the files of wire/ share. */
#pragma once

#include "wire/wire.h"

/* The fixed part of "length of what follows": type and tag. */
#define WIRE_FRAME_REST_BYTES (WIRE_HEADER_BYTES - 4)

/* Starts a frame whose length is not known yet; returns its offset for wire_frame_end. */
size_t wire_frame_begin(struct bytes *out, enum wire_type type, uint64_t tag);
void wire_frame_end(struct bytes *out, size_t frame_offset, size_t frame_max);

/* Text for people, for a terminal: what is not clean becomes '?', what is too long is cut. */
void wire_code_people_text(struct codec codec, char *field, size_t capacity);
/* A word: printable ASCII without spaces. */
void wire_code_word(struct codec codec, char *field, size_t capacity);
void wire_code_node_name(struct codec codec, bool may_be_empty, char field[LIMIT_NODE_NAME_BYTES + 1]);

/* The body of a request of request->type. Any other type is malformed. */
void wire_code_request(struct codec codec, struct wire_request *request);
