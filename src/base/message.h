/* message.h - the ids of messages that somebody must act on.
 *
 * "journalctl -x" finds the explanation of a message by its id: systemd/dlock.catalog has those of the nodes, and
 * systemd/dlockctl.catalog those of dlockctl. An id never changes its meaning. */
#pragma once

/* --- nodes --- */
#define MESSAGE_DISK_FAILED "03a593f17a374daeb2903d033998d6aa"
#define MESSAGE_DISK_SLOW "e89acd8d882244cd8b9817a63a341e1e"
#define MESSAGE_DISK_HUNG "fdff0fc0f0f74bf6aac87b2b0f8c0df5"
#define MESSAGE_START_FAILED "3c8dcdd962d84958bdb121c5a18124a8"
#define MESSAGE_OUTDATED "32e002422d8d4bed866765ceddb986f0"
#define MESSAGE_NO_MAJORITY "51cab14f795a464987dbc002b7dce907"
#define MESSAGE_NOT_LINKED "ffd04f282ab8421ca4ffcc04fdc67709"
#define MESSAGE_NOT_JOINED "db911fbc9d414eaba7887ea36b6a867e"
#define MESSAGE_REMOVED "dd509864c73a4431a39d0b4b26cefe01"
#define MESSAGE_REPLACED "4a7e1c90d3b24f6c8e5a0b72c916f3d8"
#define MESSAGE_SECOND_CLUSTER "c52f08b6e7194d3aa1d47e90b38c6f25"
#define MESSAGE_KEY_LOST "9c05188dc586400e9ad32358edf23bff"
#define MESSAGE_KEY_SHARED "fd5adbee1d1a42158127ba1208fa0387"
#define MESSAGE_VOTERS_APART "7c1f5be0a9d34c62b48e03d6f2a7915e"
#define MESSAGE_SET_BACK "b3e96a417f0d4d85a2c15e78d90b46cf"
#define MESSAGE_MAP_DAMAGED "6d0b7e2c41f94a8db5c3197a0e62f4d8"
#define MESSAGE_DESCRIPTORS "15d1e8bfd38b4287bcfbd1e25d9725ea"

/* --- dlockctl --- */
#define MESSAGE_LOCK_LOST "59af613aa478474fa437916d03c5b0cb"
#define MESSAGE_PROCESSES_LEFT "78fe9ba9e96d488a939ec07f1ac1930c"
#define MESSAGE_UNIT_SETTINGS "be518dda4f0d44bd9de56a8731c3d7d4"
#define MESSAGE_COMMAND_FAILED "df9c18627977456d911382bb2c13984b"
