/* load_gateway.c - clients of dlock-redis. They do what lock libraries do: SET NX PX, and a script that releases. */
#define AS_LIBRARY true
#include "bench/load_redis.c"
