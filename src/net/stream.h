/* stream.h - a connection with its unread and unsent bytes. Never blocks. */
#pragma once

#include <stdbool.h>

#include "base/bytes.h"
#include "base/parse.h"
#include "base/os/resolver.h"
#include "net/tls.h"

struct stream {
        int fd;                              /* -1: closed */
        struct bytes in;
        size_t in_offset;                    /* bytes of in already taken */
        struct bytes out;
        size_t out_offset;                   /* bytes of out already sent */
        struct tls *tls;                     /* NULL: the connection is not encrypted */
        struct bytes wire;                   /* out, encrypted */
        size_t wire_offset;                  /* bytes of wire already sent */
        bool is_direct;                      /* a descriptor came with the bytes: no relay is between, which would not pass it on */
};

/* Takes ownership of a non-blocking descriptor. */
void stream_init(struct stream *stream, int fd);
/* Closes; the struct may be initialized again. */
void stream_done(struct stream *stream);

/* Encrypts the connection, on which nothing was sent yet. The stream takes tls over. Bytes that were received but not taken are decrypted, so the
 * caller can look at the first bytes before it decides. The buffers in and out still have plain text. */
void stream_encrypt(struct stream *stream, struct tls *tls);

/* Reads what is there, until unread bytes reach limit. 1: something came; 0: end of stream; -EAGAIN: nothing now; -errno. */
int stream_receive(struct stream *stream, size_t limit);
const uint8_t *stream_unread(const struct stream *stream, size_t *ret_size);
/* Takes count unread bytes away; pointers from stream_unread stay valid until stream_receive. */
void stream_take(struct stream *stream, size_t count);

/* For one of thousands of connections: drops the bytes that were taken, and frees empty buffers unless they are tiny.
 * Pointers from stream_unread become invalid. */
void stream_shrink(struct stream *stream);

/* Sends what the kernel takes. 0: all or as much as it took (ask stream_unsent); -errno: the connection is dead. */
int stream_send(struct stream *stream);
size_t stream_unsent(const struct stream *stream);

/* Starts to connect. 0: the descriptor becomes writable when it is done (ask stream_connect_result). -EAGAIN: the host name is being
 * looked up, try again soon. Else -errno, and *ret_problem says why. */
int stream_connect(struct resolver *resolver, const struct address *address, int *ret_fd, const char **ret_problem);
int stream_connect_result(int fd);
/* The peer has closed the connection, or sends no more. */
bool stream_has_ended(int fd);
bool stream_is_unix(int fd);
/* A peer's address as "host:port", numeric; "" when there is none. */
void stream_peer_host(int fd, char *buffer, size_t size);
void stream_local_host(int fd, char *buffer, size_t size);
/* No delay for small frames, and a dead host is noticed within seconds. Harmless on Unix sockets. */
void stream_tune(int fd, bool detect_dead_host);
/* After detect_dead_host: the kernel probes an idle connection every 4 s, not 2 s, and gives up after 6 s. */
void stream_probe_seldom(int fd, bool seldom);
/* The kernel has had no answer for a second. It has repeated the same bytes twice, or has not repeated them for a second. */
bool stream_is_stuck(int fd);
/* The kernel keeps about 16 KiB for a peer that does not read. By default it keeps 200 KiB, and up to 4 MiB for TCP. */
void stream_limit_kernel(int fd);
