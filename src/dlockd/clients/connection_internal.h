/* connection_internal.h - clients and their requests, for the files that serve them. */
#pragma once

#include <sys/queue.h>

#include "base/spares.h"
#include "dlockd/clients/clients.h"
#include "dlockd/clients/departed.h"
#include "dlockd/clients/fair.h"
#include "dlockd/clients/watch.h"
#include "format/invite_code.h"
#include "net/stream.h"
#include "wire/wire.h"

/* A request that waits for its answer. Its address is the tag the replica gives back. */
struct waiting {
        TAILQ_ENTRY(waiting) link, page_link;
        struct connection *connection;
        uint64_t tag; /* the client's */
        enum wire_type type;
        struct wire_request *request; /* a copy of a read; NULL for a change */
        bool due, fresh;              /* a page in connection->pages */
        bool parked;                  /* WATCH: in table->watch */
        bool counted_out;             /* WATCH, AWAIT: waiting_count leaves it out */
        /* AWAIT: the waiter or session that ends with the client's process; 0: none */
        uint64_t bound;
        bool of_session;            /* bound is a session */
        struct lock_request *wants; /* a PREEMPT whose wait ends with that process, or NULL */
        struct watcher watcher;
        uint64_t deadline;           /* WATCH, TEST_RULE, PREVIEW, USER_NAME */
        struct rule_wait *rule_wait; /* it waits for the name of a user, or is a preview; else NULL */
        struct invite_code *code;    /* INVITE */
        unsigned codes;              /* REMOVE: the number of open invites that the node made */
        bool guest;                  /* REMOVE: the node is a guest */
};

/* A user of this host, or another host. */
struct user {
        RB_ENTRY(user) link;
        struct principal name;                               /* the principal, or the address of the host */
        size_t count;                                        /* of connections */
        size_t waiting_count, watches, awaits, unread_bytes; /* of all its connections */
        TAILQ_HEAD(, connection) unread;                     /* its connections with unsent answers */
        struct fair_lane readers, pages, histories, watchers;
};

struct connection {
        struct connection_table *table;
        struct user *user;
        struct stream stream;
        uint64_t id;
        struct loop_source *source;
        bool greeted, assigning, dirty, closing;
        bool backlog;                        /* it may have sent requests that were not taken yet */
        bool backup;                         /* the client has asked for a backup */
        bool uses_reserve;                   /* it is closed unless its client is a holder or a waiter */
        bool is_relayed;                     /* the client is behind "dlockctl relay", on another machine */
        bool lacks_name;                     /* behind a relay: the hello waits for the name of the user */
        bool wants_client;                   /* the hello asks for a client id */
        char relay_tag[PRINCIPAL_TAG_BYTES]; /* "": the client is root, or behind no relay */
        uint64_t hello_by;
        uint16_t version; /* of the protocol */
        struct client_id client;
        struct principal principal;
        struct lock_asker asker;          /* without the user's name */
        uid_t uid;                        /* of a client on this host */
        char address[LIMIT_IP_BYTES + 1]; /* of a client on another host; else "" */
        TAILQ_HEAD(, waiting) waiting;
        size_t waiting_count;
        size_t watches;    /* watches in waiting; waiting_count leaves out parked ones */
        size_t awaits;     /* awaits in waiting; waiting_count leaves them out */
        pid_t pid;         /* the client's process, confirmed by the kernel; 0: not known */
        uint64_t *waiters; /* ids of the client's waiters that have no AWAIT yet */
        size_t waiter_count, waiter_capacity;
        size_t waiting_rows;            /* the sum of the row limits of all requested pages */
        TAILQ_HEAD(, waiting) pages;    /* pages that are ready to be written */
        struct fair_item reader, pager; /* in table->readers; in table->pages or table->histories */
        size_t unread_bytes;            /* the memory for its unsent answers */
        uint64_t sent_ms;               /* sending has been blocked since this time */
        uint64_t read_ms;               /* when the client last made space for unsent answers; 0: never */
        TAILQ_ENTRY(connection) dirty_link, ungreeted_link, unread_link;
};

struct slot {
        struct connection *connection;
        uint32_t generation;
        uint32_t next_free;
};

struct listener {
        struct connection_table *table;
        struct loop_source *source;
        int fd;
};

struct connection_table {
        struct daemon *daemon;
        struct listen_sockets sockets;
        struct listener listeners[LISTEN_FDS_MAX];
        size_t listener_count; /* 0 after the stop */
        struct slot *slots;
        uint32_t slot_count, first_free;
        size_t count, count_max;
        RB_HEAD(user_tree, user) users;
        size_t waiting_count; /* of all connections */
        struct watch_table *watch;
        struct departed_table *departed;
        struct rule_desk *rule_desk;          /* NULL: no rule has needed a name yet */
        size_t watches, awaits, unread_bytes; /* of all connections */
        struct fair_queue readers;            /* connections with a backlog that may be taken */
        struct fair_queue pages, histories;   /* connections with capacity for their next page */
        bool reads_history;                   /* the store reads a page */
        size_t work, accepted;                /* in this iteration */
        TAILQ_HEAD(, connection) dirty, ungreeted;
        uint64_t now, next_scan, next_unread_warning;
        uint64_t accept_again, next_accept_warning; /* accept_again is 0 while the node accepts clients */
        uint64_t lacks_files_until;                 /* each accept that fails for lack of resources moves this */
        bool held;                                  /* no request is taken now */
        bool stopped;
        char host_tag[PRINCIPAL_TAG_BYTES]; /* "1a2b3c4d", of the users of this host; "": it has no machine id */
        char host_name[LIMIT_HOST_BYTES + 1];
        uint64_t host_name_until;
        struct bytes holder; /* of the request that is read now */
        struct spares spare_waiting;
};

/* --- connection.c --- */

/* NULL: it is closed. */
struct connection *connection_find(const struct connection_table *table, uint64_t id);
/* The buffer for the next frame. It is sent at the end of the iteration. */
struct bytes *connection_out(struct connection *connection);
/* Sends a refusal, and then closes the connection. */
void connection_refuse(struct connection *connection, enum wire_refusal_code code, const char *reason);
/* Answers the hello. The client may then send requests. */
void connection_welcome(struct connection *connection);
/* Goes on with a hello. Behind a relay, it does nothing until the name of the user is known. */
void connection_finish_hello(struct connection *connection);
/* Handles the hello or a request. */
void connection_take(struct connection *connection, const struct wire_frame *frame);
void connection_close(struct connection *connection);

/* --- share.c --- */

struct user *share_join(const struct connection *connection);
/* Frees the user with its last connection. */
void share_leave(const struct connection *connection);
struct user *share_most_unread(struct connection_table *table);
/* A local user other than root may have half of what a node has for all. True: count is more than that. */
bool share_passes_half(const struct connection *connection, size_t count, size_t most);
/* How near the first user is to that half. *ret_user: the name of the user with the most connections, or "". */
size_t share_percent_used(struct connection_table *table, const char **ret_user);

/* --- flow.c --- */

/* Handles the events of epoll. It may close the connection. */
void flow_ready(struct connection *connection, uint32_t events);
/* The client has read enough of its answers to get more. */
bool flow_has_capacity(const struct connection *connection);
/* Sends answers, and takes requests that had to wait. True: another iteration is needed. */
bool flow_iterate(struct connection_table *table);
void flow_tick(struct connection_table *table);
/* The connection is about to be freed. */
void flow_forget(struct connection *connection);

/* --- host.c --- */

/* The tag identifies this host's users, also after a rename. Hosts with one machine id share it. */
void host_find_tag(char tag[PRINCIPAL_TAG_BYTES]);
/* Finds the user of the client. */
void host_find_user(struct connection *connection);
/* The client is "dlockctl relay" of a user other than root. */
bool host_is_relay(const struct connection *connection);
/* The client's principal, in a form that all members understand. */
struct principal connection_principal(const struct connection *connection);
/* Writes the host of a local client into the request, until the next one. */
void host_name_holder(struct connection *connection, struct wire_request *request);

/* --- rules.c --- */

/* False: a lookup has begun. When it ends, the hellos that lack a name go on. */
bool rules_find_name(struct connection_table *table, uid_t uid, struct client_id *ret_name);
/* Adds the user's name, if a rule needed it a moment ago. The table has a rule_desk. */
void rules_recall_name(const struct connection *connection, struct lock_asker *asker);
/* The replica needs the user's name for this request. */
void rules_name_user(struct waiting *waiting);
void rules_write(const struct daemon *daemon, const struct wire_request *request, struct bytes *text);
/* Answers a USER_NAME and forgets it, now or later. */
void rules_begin_naming(struct waiting *waiting);
/* Answers a TEST_RULE and forgets it, now or later. */
void rules_test(struct waiting *waiting);
/* The steps of a PREVIEW. The last page of the log leads to its answer. */
void rules_prepare_preview(struct waiting *waiting, const struct wire_request *request);
void rules_read_log(const struct waiting *waiting);
void rules_take_log(struct waiting *waiting, const struct store_event *event);
void rules_forget(struct waiting *waiting);
void rules_done(struct connection_table *table);

/* --- dispatch.c --- */

/* The users that may send a request. */
enum dispatch_access {
        ACCESS_NOBODY,    /* the type is no request of this version */
        ACCESS_ANYONE,    /* the leader may still refuse it, for example by a rule */
        ACCESS_OPERATORS, /* root and the user of the node, through a Unix socket */
};

enum dispatch_access dispatch_find_access(enum wire_type type);
/* False: the connection is to be closed. */
bool dispatch_request(struct connection *connection, const struct wire_frame *frame);
/* Sends the result, and forgets the request. */
void dispatch_finish(struct waiting *waiting, struct wire_result *result);
/* Writes the answer to a request that waited among the pages. */
void dispatch_write_page(const struct waiting *waiting, struct bytes *out);

/* --- dispatch_waiting.c --- */

/* keep: waiting->request gets a copy of the request. Its pointers into the frame do not stay valid. */
struct waiting *dispatch_add_waiting(struct connection *connection, const struct wire_request *request, bool keep);
void dispatch_forget(struct connection *connection, struct waiting *waiting);
/* An await takes long, so it has limits of its own and holds up no renewal. False: one of these limits is reached. */
bool dispatch_count_await(struct waiting *waiting);
void dispatch_count_watch(struct connection *connection);
/* The watch waits for a change now. That costs nothing, so the requests behind it go on. */
void dispatch_park_watch(struct waiting *waiting);
/* A waiter has no request on the node between the answer WAITING and its first await. The connection keeps its id. */
void dispatch_remember_waiter(struct connection *connection, uint64_t id);
void dispatch_forget_waiter(struct connection *connection, uint64_t id);
/* The connection is about to be closed. Its waiters and bound sessions end if the client's process has ended. */
void dispatch_gone(const struct connection *connection);
/* The callbacks for table->watch. */
extern const struct watch_owner dispatch_watch_owner;

/* --- dispatch_pages.c --- */

void dispatch_queue_page(struct waiting *waiting);
void dispatch_leave_pages(struct connection *connection, struct waiting *waiting);
/* Queues the connection for its next page, if one is due and the client has capacity for it. */
void dispatch_offer_page(struct connection *connection);
/* Writes some pages, of each user round-robin. Once per iteration. */
void dispatch_write_pages(struct connection_table *table);
