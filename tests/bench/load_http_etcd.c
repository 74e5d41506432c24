/* load_http_etcd.c - clients of etcd's HTTP gateway. */
#define IS_ETCD true
#include "bench/load_http_dlock.c"
