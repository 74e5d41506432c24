/* system.c - the clock, chance, files and name server of the programs. These functions are linked before those of
 * base/ and libdlock/, and so replace them. */
#include <errno.h>
#include <netinet/in.h>
#include <string.h>

#include "base/os/clock.h"
#include "base/os/random.h"
#include "base/os/resolver.h"
#include "libdlock/state.h"
#include "libdlock/system.h"
#include "program.h"

static struct sim *world;
static struct program *running;

void system_enter(struct sim *sim, struct program *program)
{
        world = sim;
        running = program;
}

struct program *system_program(void)
{
        return running;
}

/* --- clock and chance --- */

uint64_t system_clock(const struct program *program)
{
        return 1 + program->sim->now / MS * program->clock_rate / 1000;
}

uint64_t clock_boottime_ms(void)
{
        return system_clock(running);
}

uint64_t clock_wall_ms(void)
{
        return world->now / MS;
}

uint64_t random_u64(void)
{
        return sim_random(world, UINT64_MAX);
}

/* It begins with a small number, by which history.c knows a handle. */
struct id128 id128_random(void)
{
        struct id128 id = { .bytes[15] = 1 };

        (void)memcpy(id.bytes, &(uint32_t){ (uint32_t)++world->handle_next }, sizeof(uint32_t));
        return id;
}

struct id128 id128_timed(uint64_t wall_ms)
{
        (void)wall_ms;
        return id128_random();
}

/* --- files --- */

int state_read(_unused_ enum state_kind kind, _unused_ struct id128 *ret_id, char error[STATE_ERROR_BYTES])
{
        *error = 0;
        return -ENOENT;
}

int state_keep(enum state_kind kind, _unused_ struct id128 id, struct id128 *ret_id, char error[STATE_ERROR_BYTES])
{
        return state_read(kind, ret_id, error);
}

int state_read_last_cluster(struct id128 *ret_id, char error[STATE_ERROR_BYTES])
{
        *error = 0;
        if (id128_is_null(running->cluster))
                return -ENOENT;
        *ret_id = running->cluster;
        return 0;
}

int state_read_cluster(_unused_ const char *key, struct id128 *ret_id, char error[STATE_ERROR_BYTES])
{
        return state_read_last_cluster(ret_id, error);
}

int state_keep_cluster(const char *key, struct id128 id, struct id128 *ret_id, char error[STATE_ERROR_BYTES])
{
        if (id128_is_null(running->cluster))
                running->cluster = id;
        return state_read_cluster(key, ret_id, error);
}

struct id128 state_read_generation(void)
{
        return (struct id128){ .bytes = { 0 } };
}

int state_forget(enum state_kind kind, char error[STATE_ERROR_BYTES])
{
        (void)kind;
        *error = 0;
        running->cluster = (struct id128){ .bytes = { 0 } };
        return 0;
}

void process_describe(uint32_t pid, struct holder *ret_holder)
{
        *ret_holder = (struct holder){ .host = "sim", .pid = pid };
}

/* --- the name server --- */

/* "node3" has the address of that node. During the faults it may have that of another one, or both. */
int resolver_find(struct resolver *resolver, const struct address *address, struct resolved *ret_found,
                  const char **ret_problem)
{
        unsigned number = (unsigned)(address->host[strlen("node")] - '1');
        uint64_t *known_at = &running->names_known_at[number];

        (void)resolver;
        if (*known_at == 0)
                *known_at = world->now + sim_random(world, world->faults && sim_chance(world, 100) ? 3000 * MS : MS);
        if (world->now < *known_at)
                return -EAGAIN;
        if (world->faults && sim_chance(world, 20)) {
                *ret_problem = "no such name";
                return -EHOSTUNREACH;
        }
        *ret_found = (struct resolved){ .count = world->faults && sim_chance(world, 200) ? 2 : 1 };
        for (size_t i = 0; i < ret_found->count; i++) {
                bool has_moved = world->faults && sim_chance(world, 200);
                struct sockaddr_in item = { .sin_family = AF_INET };

                item.sin_addr.s_addr = has_moved ? client_any_node(world)->number : number;
                (void)memcpy(&ret_found->items[i], &item, sizeof(item));
        }
        return 0;
}

struct sim_node *system_node_at(struct sim *sim, const void *address)
{
        struct sockaddr_in item;

        (void)memcpy(&item, address, sizeof(item));
        return &sim->nodes[item.sin_addr.s_addr];
}

void resolver_prepare(struct resolver *resolver, const struct address *address)
{
        (void)resolver;
        (void)address;
}

socklen_t resolved_size(const struct sockaddr_storage *item)
{
        (void)item;
        return sizeof(struct sockaddr_in);
}

void resolver_done(struct resolver *resolver)
{
        (void)resolver;
}
