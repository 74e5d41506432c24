#include "report/service_locks.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/name.h"
#include "base/phrase.h"
#include "base/text.h"
#include "format/client_id.h"
#include "format/principal.h"

/* An answer is stale if its node has not heard from a leader for 3/10 of the lease. The holder may stop its service
 * soon after that: with a lease of 10 s, it does so after 4 s of silence. The time has this lower bound, so that an
 * ordinary election makes no answer stale. */
#define STALE_MS_MIN 3000
/* Lower user ids belong to system users. */
#define FIRST_LOGIN_UID 1000

/* --- names --- */

static bool begins_with_hex_escape(const char *text)
{
        return text[0] == '\\' && text[1] == 'x' && isxdigit((unsigned char)text[2]) &&
               isxdigit((unsigned char)text[3]);
}

char *services_lock_of(const char *name)
{
        char *lock = phrase("%s", name); /* The result is never longer than the name. */
        size_t size = 0;

        while (*name != '\0') {
                if (size == DLOCK_NAME_MAX)
                        return NULL;
                if (begins_with_hex_escape(name)) {
                        lock[size++] = (char)strtoul(phrase("%.2s", name + 2), NULL, 16);
                        name += strlen("\\x2d");
                } else if (*name == '\\') {
                        return NULL;
                } else {
                        lock[size++] = (char)(*name == '-' ? '/' : *name);
                        name++;
                }
        }
        lock[size] = '\0';
        if (size == 0 || !name_is_clean_utf8(lock, size))
                return NULL;
        return lock;
}

/* --- holders --- */

/* Any client can claim to be a hold unit, and a node can check that only for its local clients. If the node does not
 * trust the user, it appends "?" to the name of the unit, so that hold_unit_parse fails. */
bool services_is_hold(const struct dlock_row *row)
{
        if (!hold_unit_parse(row->unit, NULL) || !principal_is_local(row->user))
                return false;
        /* No node has checked the claim. Trust only system users, as whom nobody can log in. */
        if (row->host_verified == 0)
                return principal_uid(row->user) < FIRST_LOGIN_UID;
        /* A node has checked it. That counts unless the node was removed from the cluster since. */
        return row->host_verified != DLOCK_HOST_REMOVED;
}

bool services_looks_like_hold(const struct dlock_row *row)
{
        return hold_unit_parse(row->unit, NULL);
}

bool services_is_stale(const struct dlock_answer *answer)
{
        const int64_t ttl_ms = answer->count > 0 ? answer->rows[0].ttl_ms : 0;
        const bool knows_no_leader = answer->leader_age_ms < 0;

        return knows_no_leader || answer->leader_age_ms >= MAX(STALE_MS_MIN, ttl_ms * 3 / 10);
}

void services_state_of(const struct dlock_answer *answer, size_t row, struct service_state *ret_state)
{
        service_state_parse(dlock_answer_state(answer, row), ret_state);
        if (!services_is_stale(answer))
                return;
        ret_state->phase = SERVICE_UNKNOWN;
        (void)snprintf(ret_state->reason, sizeof(ret_state->reason), "the node has no majority");
}

/* --- queues --- */

/* Counts the hold units at the front of the queue. Only they can take over, because a foreign waiter would get the lock
 * before the hold units behind it. An unhealthy host is not in the way, because it passes the lock on. */
static size_t count_candidates(const struct dlock_answer *queue)
{
        size_t count = 0;

        if (queue->outcome != DLOCK_YES)
                return 0;
        while (count < queue->count && services_is_hold(&queue->rows[count]))
                count++;
        return count;
}

static enum service_fitness read_fitness(const struct dlock_answer *queue, size_t row)
{
        struct service_state state;

        service_state_parse(dlock_answer_state(queue, row), &state);
        return state.fitness;
}

static bool is_barred(const struct dlock_answer *queue, size_t row)
{
        struct service_state state;

        service_state_parse(dlock_answer_state(queue, row), &state);
        return service_state_is_barred(&state);
}

bool services_has_successor(const struct dlock_answer *queue, bool only_healthy)
{
        const size_t candidates = count_candidates(queue);

        for (size_t i = 0; i < candidates; i++) {
                const bool is_healthy = !client_id_is_unhealthy(queue->rows[i].owner);

                if (is_barred(queue, i))
                        continue;
                if (is_healthy || (!only_healthy && read_fitness(queue, i) != FITNESS_FAILS))
                        return true;
        }
        return false;
}

bool services_has_fit_waiter(const struct dlock_answer *queue)
{
        const size_t candidates = count_candidates(queue);

        for (size_t i = 0; i < candidates; i++)
                if (read_fitness(queue, i) == FITNESS_PASSES && !is_barred(queue, i))
                        return true;
        return false;
}

bool services_has_untried_waiter(const struct dlock_answer *queue)
{
        const size_t candidates = count_candidates(queue);

        for (size_t i = 0; i < candidates; i++) {
                struct service_state state;

                service_state_parse(dlock_answer_state(queue, i), &state);
                if (!client_id_is_unhealthy(queue->rows[i].owner) && state.start == START_ORDINARY)
                        return true;
        }
        return false;
}

bool services_can_reach(const struct dlock_answer *queue, const char *client)
{
        const size_t candidates = count_candidates(queue);

        for (size_t i = 0; i < candidates; i++)
                if (strcmp(queue->rows[i].owner, client) == 0)
                        return !is_barred(queue, i);
        return false;
}

/* --- moves and stops --- */

bool services_move_lock(const char *lock, char ret_lock[DLOCK_NAME_MAX + 1])
{
        return snprintf(ret_lock, DLOCK_NAME_MAX + 1, RULE_MOVE "%s", lock) <= DLOCK_NAME_MAX;
}

/* "dlockctl service move" asks for a move by holding a lock, whose note has the details. Only root's hold
 * counts, because a database may still have one from a time when every user could acquire that lock. */
bool services_read_move(const struct dlock_answer *show, struct service_move *ret_move)
{
        if (show->outcome != DLOCK_YES || show->count != 1 || strcmp(show->rows->user, PRINCIPAL_ROOT) != 0)
                return false;
        return note_parse_move(show->rows->note, &ret_move->token, ret_move->client);
}

bool services_stop_lock(const char *hold, char ret_lock[DLOCK_NAME_MAX + 1])
{
        char name[LIMIT_UNIT_BYTES + 1];

        return hold_unit_parse(hold, name) &&
               snprintf(ret_lock, DLOCK_NAME_MAX + 1, RULE_STOPPED "%s", name) <= DLOCK_NAME_MAX;
}

bool services_is_stop(const struct dlock_row *row)
{
        return text_after(row->lock, RULE_STOPPED) && principal_is_root(row->user);
}
