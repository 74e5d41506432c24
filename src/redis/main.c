/* dlock-redis - locks over the Redis protocol. See dlock-redis(8). */
#include <getopt.h>
#include <signal.h>
#include <string.h>
#include <systemd/sd-daemon.h>

#include "base/diag.h"
#include "format/client_id.h"
#include "gateway/cluster.h"
#include "gateway/sockets.h"
#include "net/loop.h"
#include "redis/script.h"
#include "redis/server.h"

#define EXIT_USAGE 2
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
        struct listen_sockets sockets;
        struct loop_source *interrupt, *terminate;
        struct requests requests;
        struct redis_server *server;
};

/* False: *ret_code is what to exit with. */
static bool read_arguments(int argc, char **argv, const char **ret_addresses, int *ret_code)
{
        enum { LISTEN = 256, VERSION };
        static const struct option options[] = {
                { "listen", required_argument, NULL, LISTEN },
                { "help", no_argument, NULL, 'h' },
                { "version", no_argument, NULL, VERSION },
                { 0 },
        };
        int option;

        while ((option = getopt_long(argc, argv, "h", options, NULL)) == LISTEN)
                *ret_addresses = optarg;
        *ret_code = option == 'h' || option == VERSION ? 0 : EXIT_USAGE;
        if (option == 'h')
                (void)fputs(usage, stdout);
        else if (option == VERSION)
                (void)puts("dlock-redis " DLOCK_VERSION);
        else if (option == -1 && optind < argc)
                (void)fprintf(stderr, "dlock-redis: unexpected word %s: see \"dlock-redis --help\"\n", argv[optind]);
        return option == -1 && optind == argc;
}

static void on_signal(void *context, _unused_ uint32_t events)
{
        struct program *program = context;

        redis_server_stop(program->server);
        cluster_settle(program->requests.cluster);
}

/* Each line needs those above it. */
static int prepare(struct program *program)
{
        struct requests *requests = &program->requests;
        char client[DLOCK_CLIENT_MAX + 1], error[512] = "";
        const struct cluster_settings settings = { .client = client, .undos_of_one_max = REDIS_UNDOS_MAX };
        int r = loop_new(&requests->loop);

        /* No other user can take a random id first. The next gateway needs only tokens, not this id (X5). */
        client_id_of_redis(client);
        if (r == 0)
                r = loop_add_signal(requests->loop, SIGINT, on_signal, program, &program->interrupt);
        if (r == 0)
                r = loop_add_signal(requests->loop, SIGTERM, on_signal, program, &program->terminate);
        if (r == 0)
                r = cluster_new(&requests->cluster, requests->loop, &settings, error, sizeof(error));
        if (*error)
                diag_error("%s", error);
        if (r == 0)
                r = redis_server_new(&program->server, requests, &program->sockets);
        return r;
}

static void finish_program(struct program *program)
{
        (void)cluster_free(program->requests.cluster);
        requests_done(&program->requests);
        (void)redis_server_free(program->server);
        scripts_forget();
        loop_source_free(program->interrupt);
        loop_source_free(program->terminate);
        (void)loop_free(program->requests.loop);
        listen_close(&program->sockets);
}

int main(int argc, char **argv)
{
        struct program program = { 0 };
        const char *addresses = NULL;
        int r, code;

        if (!read_arguments(argc, argv, &addresses, &code))
                return code;
        (void)signal(SIGPIPE, SIG_IGN);
        if (gateway_open_sockets(addresses, ADDRESSES, PORT, &program.sockets) < 0) {
                listen_close(&program.sockets);
                return 1;
        }
        r = prepare(&program);
        if (r == 0) {
                (void)sd_notify(0, "READY=1");
                r = loop_run(program.requests.loop);
                (void)sd_notify(0, "STOPPING=1");
        }
        if (r < 0)
                diag_error("dlock-redis ends: %s", strerror(-r));
        finish_program(&program);
        return r < 0 ? 1 : 0;
}
