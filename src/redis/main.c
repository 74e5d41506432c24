/* dlock-redis - locks over the Redis protocol. See dlock-redis(8). */
#include "format/client_id.h"
#include "gateway/cluster.h"
#include "gateway/program.h"
#include "redis/script.h"
#include "redis/server.h"

#define ADDRESSES "/run/dlock-redis/redis.sock, 127.0.0.1:7479, [::1]:7479"
#define PORT 7479

static const char usage[] =
        "Usage: dlock-redis [OPTION...]\n"
        "Serve the locks of a dlock cluster to programs that lock with Redis.\n"
        "\n"
        "      --listen=ADDRESSES   without sockets of systemd: listen there (default\n"
        "                           /run/dlock-redis/redis.sock, 127.0.0.1:7479,\n"
        "                           [::1]:7479)\n"
        "  -h, --help               print this help and exit\n"
        "      --version            print the version and exit\n"
        "\n"
        "DLOCK_SERVER names the nodes. By default, it asks those of this host.\n"
        "Exit status: 0 success; 1 failure; 2 wrong usage.\n";

struct program {
        struct gateway gateway;
        struct requests requests;
        struct redis_server *server;
};

static void on_signal(void *context, _unused_ uint32_t events)
{
        struct program *program = context;

        redis_server_stop(program->server);
}

static int start_program(void *context)
{
        struct program *program = context;
        struct requests *requests = &program->requests;
        char client[DLOCK_CLIENT_MAX + 1];
        const struct cluster_settings settings = { .client = client, .undos_of_one_max = REDIS_UNDOS_MAX };

        /* The client id is random, so that no other user can take it first. After a restart, the gateway has another
         * id, but can still release the old locks by their tokens (SAFETY.md X5). */
        client_id_of_redis(client);
        requests->loop = program->gateway.loop;
        const int r = cluster_new(&requests->cluster, requests->loop, &settings);
        return r < 0 ? r : redis_server_new(&program->server, requests, &program->gateway.sockets);
}

static void finish_program(void *context)
{
        struct program *program = context;

        (void)cluster_free(program->requests.cluster);
        requests_done(&program->requests);
        (void)redis_server_free(program->server);
        scripts_forget();
}

int main(int argc, char **argv)
{
        struct program program = { .gateway = { .name = "dlock-redis",
                                                .usage = usage,
                                                .default_addresses = ADDRESSES,
                                                .port = PORT,
                                                .start = start_program,
                                                .on_signal = on_signal,
                                                .finish = finish_program } };

        gateway_read_arguments(&program.gateway, argc, argv);
        return gateway_run(&program.gateway, &program);
}
