/* dlock-web - locks over HTTP. See dlock-web(8). */
#include <getopt.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <systemd/sd-daemon.h>

#include "base/cleanup.h"
#include "base/diag.h"
#include "base/os/clock.h"
#include "gateway/sockets.h"
#include "net/loop.h"
#include "web/api/routes.h"
#include "web/cluster/cluster.h"
#include "web/settings.h"

#define EXIT_USAGE 2
#define SETTINGS_PATH "/etc/dlock/web.ini"
#define ADDRESSES "/run/dlock-web/http.sock, 127.0.0.1:7480, [::1]:7480"
#define PORT 7480
/* Started by systemd on a connection, it ends after so long without one. */
#define IDLE_MS 300000

static const char usage[] =
        "Usage: dlock-web [OPTION...]\n"
        "Serve the locks of a dlock cluster over HTTP.\n"
        "\n"
        "  -c, --config=FILE        read settings from FILE (default /etc/dlock/web.ini)\n"
        "      --check-config       check the settings, print them, and exit\n"
        "      --listen=ADDRESSES   without sockets of systemd: listen there (default\n"
        "                           /run/dlock-web/http.sock, 127.0.0.1:7480,\n"
        "                           [::1]:7480)\n"
        "  -h, --help               print this help and exit\n"
        "      --version            print the version and exit\n"
        "\n"
        "Exit status: 0 success; 1 failure; 2 wrong usage or settings.\n";

struct arguments {
        const char *settings;  /* NULL: the usual file, if it exists */
        const char *addresses; /* NULL: the usual ones */
        bool check_only;
};

struct program {
        struct web_settings settings;
        struct listen_sockets sockets;
        struct loop *loop;
        struct loop_source *interrupt, *terminate, *idle;
        struct cluster *cluster;
        struct server *server;
};

/* False: *ret_code is what to exit with. */
static bool read_arguments(int argc, char **argv, struct arguments *arguments, int *ret_code)
{
        enum { CHECK = 256, LISTEN, VERSION };
        static const struct option options[] = {
                { "config", required_argument, NULL, 'c' },    { "check-config", no_argument, NULL, CHECK },
                { "listen", required_argument, NULL, LISTEN }, { "help", no_argument, NULL, 'h' },
                { "version", no_argument, NULL, VERSION },     { 0 },
        };
        int option;

        *arguments = (struct arguments){ 0 };
        *ret_code = 0;
        while ((option = getopt_long(argc, argv, "c:h", options, NULL)) != -1)
                switch (option) {
                case 'c':
                        arguments->settings = optarg;
                        break;
                case CHECK:
                        arguments->check_only = true;
                        break;
                case LISTEN:
                        arguments->addresses = optarg;
                        break;
                case 'h':
                        (void)fputs(usage, stdout);
                        return false;
                case VERSION:
                        (void)puts("dlock-web " DLOCK_VERSION);
                        return false;
                default:
                        *ret_code = EXIT_USAGE;
                        return false;
                }
        if (optind == argc)
                return true;
        (void)fprintf(stderr, "dlock-web: unexpected word %s: see \"dlock-web --help\"\n", argv[optind]);
        *ret_code = EXIT_USAGE;
        return false;
}

static void on_signal(void *context, uint32_t events)
{
        struct program *program = context;

        (void)events;
        program->idle = loop_source_free(program->idle);
        program->server = server_free(program->server);
        cluster_settle(program->cluster);
}

static void on_idle(void *context, uint32_t events)
{
        struct program *program = context;
        uint64_t idle_ms = cluster_is_asked(program->cluster) ? 0 : server_get_idle(program->server);

        (void)events;
        if (idle_ms >= IDLE_MS)
                loop_exit(program->loop, 0);
        else
                loop_timer_set(program->idle, clock_monotonic_ms() + IDLE_MS - idle_ms);
}

/* Each line needs those above it. */
static int prepare(struct program *program, const char *addresses)
{
        char error[512] = "";
        int r = gateway_open_sockets(addresses, ADDRESSES, PORT, &program->sockets);

        if (r == 0)
                r = loop_new(&program->loop);
        if (r == 0)
                r = loop_add_signal(program->loop, SIGINT, on_signal, program, &program->interrupt);
        if (r == 0)
                r = loop_add_signal(program->loop, SIGTERM, on_signal, program, &program->terminate);
        if (r == 0)
                r = cluster_new_observed(&program->cluster, program->loop, error, sizeof(error));
        if (*error)
                diag_error("%s", error);
        if (r == 0)
                r = server_new(&program->server, program->loop, program->cluster, &program->settings, routes,
                               &program->sockets);
        if (r == 0 && gateway_is_activated(&program->sockets)) {
                r = loop_add_timer(program->loop, on_idle, program, &program->idle);
                if (r == 0)
                        on_idle(program, 0);
        }
        return r;
}

static void finish_program(struct program *program)
{
        (void)server_free(program->server);
        (void)cluster_free_observed(program->cluster);
        loop_source_free(program->idle);
        loop_source_free(program->interrupt);
        loop_source_free(program->terminate);
        (void)loop_free(program->loop);
        listen_close(&program->sockets);
}

int main(int argc, char **argv)
{
        struct program program = { 0 };
        struct arguments arguments;
        char error[READER_ERROR_BYTES];
        int r, code;

        if (!read_arguments(argc, argv, &arguments, &code))
                return code;
        if (web_settings_load(&program.settings, arguments.settings ? arguments.settings : SETTINGS_PATH,
                              arguments.settings, error) < 0) {
                diag_error("%s", error);
                return EXIT_USAGE;
        }
        if (arguments.check_only) {
                web_settings_print(&program.settings, stdout);
                return 0;
        }
        (void)signal(SIGPIPE, SIG_IGN);
        r = prepare(&program, arguments.addresses);
        if (r == 0) {
                (void)sd_notify(0, "READY=1");
                r = loop_run(program.loop);
                (void)sd_notify(0, "STOPPING=1");
        }
        if (r < 0)
                diag_error("dlock-web ends: %s", strerror(-r));
        finish_program(&program);
        return r < 0 ? 1 : 0;
}
