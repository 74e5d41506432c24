/* client_socket.h - the socket of one Redis client, with its two buffers. Nothing here blocks. */
#pragma once

#include "base/bytes.h"

enum client_input {
        CLIENT_INPUT_OPEN,
        CLIENT_INPUT_CUT,   /* the server stops, and reads only what had arrived by then */
        CLIENT_INPUT_ENDED, /* nothing more is read, but the buffer may still have commands */
};

/* The owner sets fd, and zeroes the rest. Afterwards it only appends to "out". */
struct client_socket {
        int fd;
        enum client_input input;
        size_t bytes_before_cut; /* with CLIENT_INPUT_CUT, how much is still to be read */
        struct bytes in, out;
};

/* Closes the socket, and frees the buffers. */
void client_socket_done(struct client_socket *client);

/* Returns true if more input may come, and "in" has space for it. */
bool client_socket_wants_input(const struct client_socket *client);
/* Appends what has arrived to "in". An error ends the input. */
void client_socket_receive(struct client_socket *client);
/* Removes bytes from the front of "in". */
void client_socket_consume(struct client_socket *client, size_t size);
/* Lets the input end behind the bytes that have arrived by now. */
void client_socket_cut_input(struct client_socket *client);
/* Throws away what has arrived after the end of the input. */
void client_socket_discard_late_input(const struct client_socket *client);

/* Sends as much of "out" as the socket takes, or drops all of it if the client has left. Returns by how many bytes
 * "out" has shrunk. */
size_t client_socket_send(struct client_socket *client);
/* Returns true if nobody will read the replies. */
bool client_socket_has_left(const struct client_socket *client);
