/* A program of a user of dlock 1.0.0, with most public calls. It must compile and work with every later version: do not
 * adapt it.
 *
 *   client SERVERS    exits 0, or names the first thing that is not as it was in 1.0.0 */
#include <dlock.h>
#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#define MUST(what)                                                                                                     \
        do {                                                                                                           \
                if (!(what)) {                                                                                         \
                        fprintf(stderr, "client.c:%d: %s; outcome %s, reason '%s', error '%s'\n", __LINE__, #what,     \
                                dlock_outcome_name(a.outcome), a.reason ? a.reason : "", d ? dlock_get_error(d) : ""); \
                        exit(1);                                                                                       \
                }                                                                                                      \
        } while (0)

static int states[4];
static void told(struct dlock_hold *hold, enum dlock_hold_state state, void *userdata)
{
        (void)hold;
        if (userdata == states)
                states[state]++;
}

static struct dlock *handle(const char *servers, const char *client)
{
        struct dlock_answer a = { 0 };
        char error[200] = "";
        struct dlock *d = NULL;
        if (dlock_new(&d, servers, error, sizeof error) < 0) {
                fprintf(stderr, "dlock_new: %s\n", error);
                exit(1);
        }
        MUST(dlock_set_client(d, client) == 0);
        MUST(dlock_set_timeout(d, 60000) == 0);
        return d;
}

int main(int argc, char **argv)
{
        struct dlock_answer a = { 0 };
        struct dlock *d = NULL;
        if (argc < 2)
                return 2;
        d = handle(argv[1], "compat-1");
        struct dlock *other = handle(argv[1], "compat-2");

        /* Take, look, refuse, give back. */
        MUST(dlock_preempt(d, "compat/one", &a) == 0 && a.outcome == DLOCK_YES && a.token > 0 &&
             a.operation == DLOCK_OP_PREEMPT && !strcmp(a.lock, "compat/one"));
        uint64_t token = a.token, before = token - 1;
        MUST(!strcmp(dlock_get_client(d), "compat-1"));
        MUST(dlock_preempt(other, "compat/one", &a) == 0 && a.outcome == DLOCK_NO && a.owner &&
             !strcmp(a.owner, "compat-1") && a.token == token);
        MUST(dlock_check_consistent(other, "compat/one", &a) == 0 && a.outcome == DLOCK_YES &&
             !strcmp(a.owner, "compat-1") && a.token == token && a.holders == 1 && a.slots == 0);
        MUST(dlock_check(d, "compat/one", &a) == 0 && a.outcome == DLOCK_YES && a.leader_age_ms >= 0 &&
             a.index >= token);
        MUST(dlock_show(d, "compat/one", 1, &a) == 0 && a.outcome == DLOCK_YES && a.count == 1 &&
             !strcmp(a.rows[0].owner, "compat-1") && a.rows[0].token == token && a.rows[0].session == 0 &&
             a.rows[0].expires_ms == -1 && a.rows[0].pid == (uint32_t)getpid());
        MUST(dlock_release(other, "compat/one", &a) == 0 && a.outcome == DLOCK_NO);
        MUST(dlock_release_token(d, "compat/one", token + 1, &a) == 0 && a.outcome == DLOCK_NO);
        MUST(dlock_release(d, "compat/one", &a) == 0 && a.outcome == DLOCK_YES);
        MUST(dlock_check_consistent(d, "compat/one", &a) == 0 && a.outcome == DLOCK_NO && a.owner == NULL);

        /* A lease that is renewed by a hold, with a queue behind it. */
        MUST(dlock_ask(d,
                       &(struct dlock_request){ .operation = DLOCK_OP_PREEMPT,
                                                .lock = "compat/lease",
                                                .ttl_ms = 60000,
                                                .lock_delay_ms = 1000,
                                                .note = "10.0.0.5:8080" },
                       &a) == 0 &&
             a.outcome == DLOCK_YES && a.token > token && a.session == a.token && a.ttl_ms == 60000 &&
             a.deadline_ms > 0);
        token = a.token;
        uint64_t deadline = a.deadline_ms;
        struct dlock_hold *hold = NULL;
        MUST(dlock_hold_new(&hold, d, &a, 500, told, states) == 0);
        MUST(dlock_hold_get_state(hold) == DLOCK_HELD && dlock_hold_get_session(hold) == token &&
             dlock_hold_get_deadline(hold) == deadline && !*dlock_hold_get_reason(hold));
        MUST(dlock_observe(other, "compat/lease", 1, 60000, &a) == 0 && a.outcome == DLOCK_YES &&
             !strcmp(a.rows[0].note, "10.0.0.5:8080") && a.rows[0].lease);
        int64_t id = dlock_submit(other, &(struct dlock_request){ .operation = DLOCK_OP_PREEMPT,
                                                                  .lock = "compat/lease",
                                                                  .ttl_ms = 60000,
                                                                  .wait_ms = DLOCK_WAIT_FOREVER });
        MUST(id > 0 && dlock_get_events(other) == POLLIN);
        for (int queued = 0; !queued;) {
                struct pollfd p[2] = { { .fd = dlock_get_fd(d), .events = POLLIN },
                                       { .fd = dlock_get_fd(other), .events = POLLIN } };
                int t = dlock_get_timeout(d);
                poll(p, 2, t >= 0 && t < 50 ? t : 50);
                MUST(dlock_process(d) == 0 && dlock_process(other) == 0 && dlock_next(other, &a) == 0);
                queued = dlock_ask(d, &(struct dlock_request){ .operation = DLOCK_OP_QUEUE, .lock = "compat/lease" },
                                   &a) == 0 &&
                         a.outcome == DLOCK_YES && a.count == 1 && !strcmp(a.rows[0].owner, "compat-2");
        }
        MUST(dlock_hold_get_state(hold) == DLOCK_HELD && dlock_hold_get_deadline(hold) >= deadline &&
             states[DLOCK_LOST] == 0);
        hold = dlock_hold_free(hold);
        MUST(dlock_release_token(d, "compat/lease", token, &a) == 0 && a.outcome == DLOCK_YES);
        for (;;) {
                struct pollfd p = { .fd = dlock_get_fd(other), .events = POLLIN };
                poll(&p, 1, 50);
                MUST(dlock_process(other) == 0);
                if (dlock_next(other, &a) == 1)
                        break;
        }
        MUST(a.id == (uint64_t)id && a.outcome == DLOCK_YES && a.token > token && a.session > 0);
        uint64_t session = a.session;
        MUST(dlock_ask(other,
                       &(struct dlock_request){ .operation = DLOCK_OP_RENEW, .session = session, .ttl_ms = 60000 },
                       &a) == 0 &&
             a.outcome == DLOCK_YES && a.deadline_ms > deadline);
        MUST(dlock_ask(other, &(struct dlock_request){ .operation = DLOCK_OP_CLOSE, .session = session }, &a) == 0 &&
             a.outcome == DLOCK_YES);
        MUST(dlock_check_consistent(d, "compat/lease", &a) == 0 && a.outcome == DLOCK_NO);
        id = dlock_submit(d, &(struct dlock_request){ .operation = DLOCK_OP_CHECK, .lock = "compat/one" });
        MUST(id > 0 && dlock_give_up(d, 999999) == -ENOENT);

        /* A session, a lock in it that is entered again, kept, and given back; together; several; once in a period. */
        struct dlock *s = handle(argv[1], "compat-3");
        MUST(dlock_ask(s, &(struct dlock_request){ .operation = DLOCK_OP_OPEN, .ttl_ms = 60000 }, &a) == 0 &&
             a.outcome == DLOCK_YES && a.session > 0);
        session = a.session;
        struct dlock_request in = { .operation = DLOCK_OP_PREEMPT, .lock = "compat/in", .session = session };
        MUST(dlock_ask(s, &in, &a) == 0 && a.outcome == DLOCK_YES);
        token = a.token;
        MUST(dlock_ask(s, &in, &a) == 0 && a.outcome == DLOCK_REENTERED && a.token == token);
        MUST(dlock_ask(s, &(struct dlock_request){ .operation = DLOCK_OP_KEEP, .lock = "compat/in", .token = token },
                       &a) == 0 &&
             a.outcome == DLOCK_YES);
        MUST(dlock_ask(s, &(struct dlock_request){ .operation = DLOCK_OP_CLOSE, .session = session }, &a) == 0 &&
             a.outcome == DLOCK_YES);
        MUST(dlock_check_consistent(s, "compat/in", &a) == 0 && a.outcome == DLOCK_YES && a.token == token);
        MUST(dlock_release_token(s, "compat/in", token, &a) == 0 && a.outcome == DLOCK_YES);
        struct dlock_request shared = { .operation = DLOCK_OP_PREEMPT, .lock = "compat/db", .slots = DLOCK_SHARED };
        MUST(dlock_ask(s, &shared, &a) == 0 && a.outcome == DLOCK_YES);
        uint64_t one = a.token;
        MUST(dlock_ask(other, &shared, &a) == 0 && a.outcome == DLOCK_YES && a.token > one);
        MUST(dlock_list(s, "compat/db", NULL, 0, &a) == 0 && a.outcome == DLOCK_YES && a.count == 2 &&
             a.rows[0].holders == 2 && a.rows[0].slots == DLOCK_SHARED && !a.more);
        MUST(dlock_release_token(other, "compat/db", a.rows[1].token, &a) == 0 && a.outcome == DLOCK_YES);
        MUST(dlock_release_token(s, "compat/db", one, &a) == 0 && a.outcome == DLOCK_YES);
        const char *further[] = { "compat/y", "compat/x" };
        MUST(dlock_ask(s,
                       &(struct dlock_request){ .operation = DLOCK_OP_PREEMPT,
                                                .lock = "compat/z",
                                                .further = further,
                                                .further_count = 2,
                                                .ttl_ms = 60000 },
                       &a) == 0 &&
             a.outcome == DLOCK_YES);
        MUST(dlock_ask(s, &(struct dlock_request){ .operation = DLOCK_OP_CLOSE, .session = a.session }, &a) == 0 &&
             a.outcome == DLOCK_YES);
        char name[64]; /* another one in each run */
        snprintf(name, sizeof name, "compat/once/%" PRIu64, one);
        struct dlock_request once = { .operation = DLOCK_OP_PREEMPT, .lock = name, .period_ms = DLOCK_PERIOD_MAX };
        MUST(dlock_ask(s, &once, &a) == 0 && a.outcome == DLOCK_YES);
        MUST(dlock_release(s, name, &a) == 0 && a.outcome == DLOCK_YES);
        MUST(dlock_ask(other, &once, &a) == 0 && a.outcome == DLOCK_NO && a.owner == NULL && a.token > 0);

        /* History, a watch from before all this, status, members, who may not. */
        MUST(dlock_history(s, "compat/one", before, 100, &a) == 0 && a.outcome == DLOCK_YES && a.count == 2 &&
             !strcmp(a.events[0].kind, "preempt") && !strcmp(a.events[1].kind, "release"));
        struct dlock_watch *w = NULL;
        struct dlock_change c;
        MUST(dlock_watch_new(&w, s, "compat/one", 1, before) == 0);
        MUST(dlock_watch_wait(w, 60000, &c) == 1 && c.kind == DLOCK_CHANGE_GRANTED && !strcmp(c.owner, "compat-1") &&
             !strcmp(dlock_change_name(c.kind), "granted"));
        MUST(dlock_watch_wait(w, 60000, &c) == 1 && c.kind == DLOCK_CHANGE_RELEASED && c.after >= before);
        MUST(dlock_watch_next(w, &c) == 0 && dlock_watch_get_index(w) > before &&
             dlock_watch_get_outcome(w) == DLOCK_YES && !*dlock_watch_get_reason(w));
        w = dlock_watch_free(w);
        MUST(dlock_status(s, &a) == 0 && a.outcome == DLOCK_YES && a.status->members >= 1 && *a.status->cluster &&
             *a.status->leader && *a.status->role);
        char cluster[37];
        MUST(dlock_members(s, &a) == 0 && a.outcome == DLOCK_YES && a.count >= 1 && *a.members[0].name);
        MUST(dlock_get_cluster(s, cluster, sizeof cluster) == 0 && strlen(cluster) == 36);
        MUST(dlock_transfer(s, "nobody", &a) == 0 && a.outcome == DLOCK_REJECTED && *a.reason);
        MUST(dlock_remove(s, "nobody", &a) == 0 && a.outcome == DLOCK_REJECTED);
        MUST(dlock_preempt(s, "", &a) == -EINVAL && *dlock_get_error(s));

        /* A fence, and a fork. */
        char file[] = "/tmp/compat-fence-XXXXXX";
        int fd = mkstemp(file);
        MUST(fd >= 0 && close(fd) == 0);
        uint64_t highest = 0;
        MUST((fd = dlock_fence(file, 7, 0, &highest)) >= 0 && dlock_fence(file, 8, 0, NULL) == -EWOULDBLOCK &&
             close(fd) == 0);
        MUST(dlock_fence(file, 6, 0, &highest) == -ESTALE && highest == 7 && unlink(file) == 0);
        pid_t child = fork();
        if (child == 0)
                _exit(dlock_process(s) == -ECHILD && dlock_free(s) == NULL ? 0 : 1);
        int status = 1;
        MUST(waitpid(child, &status, 0) == child && status == 0);
        MUST(dlock_forget_cluster(s) == 0 && *dlock_version());
        dlock_free(s);
        dlock_free(other);
        dlock_free(d);
        return 0;
}
