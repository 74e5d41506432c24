/* relay.h - what "dlockctl relay" tells the node and the client. */
#pragma once

/* The abstract name of its socket begins so. Random digits follow. */
#define RELAY_SOCKET_PREFIX "dlock-relay-"
/* Its exit status if no node is there, or the node has closed the connection. */
#define RELAY_EXIT_NO_NODE 4
