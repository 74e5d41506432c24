/* wire_kit.h - frames of the client protocol: a test writes one to out, and reads it back whole, cut short and
 * changed. */
#pragma once

#include <check.h>

#include "wire/wire.h"

extern struct bytes out;

/* A fixture: each test begins with nothing in out. */
void clear_out(void);

/* --- what frames are made of --- */
struct client_id client_of(const char *text);
struct lock_name name_of(const char *text);
/* Valid until the next call. */
struct holder_view holder_of(const char *note);
void expect_note(struct holder_view view, const char *note);
/* To open, to close or to renew one. */
struct wire_request about_session(enum wire_type type);

/* --- the readers in one shape; pages with their rows --- */
typedef bool (*frame_reader)(const struct wire_frame *frame);

bool reads_hello(const struct wire_frame *frame);
bool reads_welcome(const struct wire_frame *frame);
bool reads_refusal(const struct wire_frame *frame);
bool reads_request(const struct wire_frame *frame);
bool reads_result(const struct wire_frame *frame);
bool reads_state(const struct wire_frame *frame);
bool reads_piece(const struct wire_frame *frame);
bool reads_page(const struct wire_frame *frame);

/* --- the frame in out --- */
/* Valid until the next call. */
const struct wire_frame *only_frame(void);
/* It is read; shorter by any count, or longer by one byte, it is not. */
void expect_exact(frame_reader reads);
/* Of all types only these may be read by reads. */
void expect_types(frame_reader reads, const uint8_t *right, size_t count);
/* With this value in byte at of its body it is refused. */
void expect_refused_with(frame_reader reads, size_t at, uint8_t value);
