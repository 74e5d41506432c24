/* dlockd - one node of a dlock cluster. See dlockd(8). */
#include <errno.h>
#include <getopt.h>
#include <libgen.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sysexits.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/diag.h"
#include "base/message.h"
#include "base/text.h"
#include "base/os/memory.h"
#include "config/reader.h"
#include "dlockd/daemon.h"
#include "dlockd/dev.h"
#include "dlockd/failure.h"
#include "dlockd/join/join.h"
#include "dlockd/join/member_query.h"
#include "dlockd/notify.h"
#include "dlockd/rescue.h"

#define EXIT_USAGE 2
/* As LimitNOFILE= in the units. */
#define DESCRIPTORS 65536

static const char usage[] =
        "Usage: dlockd [OPTION...] leader\n"
        "       dlockd [OPTION...] follower N\n"
        "       dlockd [OPTION...] --join=ADDRESS\n"
        "       dlockd --dev [DIR]\n"
        "Run one node of a dlock cluster in the foreground.\n"
        "\n"
        "      --dev [DIR]          run a lone node for tests, as any user, and print\n"
        "                           DLOCK_SERVER=PATH when it is ready; without DIR, its\n"
        "                           locks end with it; see dlock-programming(7)\n"
        "  -c, --config-dir=DIR     read leader.ini, or follower.ini and follower-N.ini,\n"
        "                           from DIR (default /etc/dlock)\n"
        "      --check-config       check the settings, print them, and exit\n"
        "  -q, --quiet              with --check-config: print errors only\n"
        "      --join=ADDRESS       join the cluster of the member at ADDRESS with the code\n"
        "                           on standard input, print the new node, and exit;\n"
        "                           \"dlockctl join\" runs this and starts the node\n"
        "      --state-dir=DIR      with --join: make the node's directory in DIR (default\n"
        "                           /var/lib/dlock)\n"
        "      --known              with --join and a node of this host: print what that\n"
        "                           cluster knows of the node, and change nothing\n"
        "      --offer              with --join: only ask whether that cluster would accept\n"
        "                           the code, which stays unused\n"
        "      --peers=ADDRESS      write this address, and that of --join, into the\n"
        "                           settings of the node, and exit\n"
        "      --restore=FILE       make a new cluster from a backup, in an empty state\n"
        "                           directory, and exit\n"
        "      --recover            make a new cluster from the database of this node,\n"
        "                           when the other nodes are lost for good, and exit\n"
        "      --tokens-above=N     with --restore: start above token N; needed only\n"
        "                           if a clock is or was wrong; also for a new node\n"
        "                           of --dev\n"
        "      --grants-after=TIME  with --restore or --recover: grant no locks for\n"
        "                           TIME, such as 90s or 5min (default: until all\n"
        "                           earlier leases have expired; a fixed lease counts\n"
        "                           as ten minutes at most)\n"
        "      --accept-loss        with --restore or --recover: make the cluster;\n"
        "                           otherwise they only print what would be lost\n"
        "      --facts              with --restore or --recover: print the plan as lines\n"
        "                           for dlockctl, and change nothing\n"
        "  -h, --help               print this help and exit\n"
        "      --version            print the version and exit\n"
        "\n"
        "After a disaster, prefer \"dlockctl recover\" or \"dlockctl restore\".\n"
        "Signals: TERM and INT stop the node cleanly, HUP reloads the settings.\n"
        "Exit status: 0 success; 1 failure; 2 wrong usage or settings, or no --accept-loss.\n";

struct arguments {
        const char *directory;
        bool directory_given;
        enum config_role role;
        unsigned instance;
        bool check_only, quiet;
        bool dev;
        const char *dev_directory;
        const char *join;                    /* the address of a member */
        const char *state_directory;
        bool known, offer;
        const char *peers;
        const char *restore;                 /* the backup */
        bool recover, accept_loss, facts;
        bool tokens_given;
        uint64_t tokens_above;
        bool grants_given;
        uint64_t grants_after_ms;
};

static int misused(const char *what)
{
        (void)fprintf(stderr, "dlockd: %s; see \"dlockd --help\"\n", what);
        return EXIT_USAGE;
}

static int misused_value(const char *name, const char *value, const char *expected)
{
        char what[256];

        (void)snprintf(what, sizeof(what), "invalid %s %.100s: expected %s", name, value, expected);
        return misused(what);
}

/* -1: go on; else the exit status. */
static int read_operands(int argc, char **argv, struct arguments *arguments)
{
        uint64_t instance;

        if (argc == 1 && strcmp(argv[0], "leader") == 0)
                return -1;
        if (argc > 1 && argv[argc - 1][0] == '-')
                return misused("an option follows the node: expected options before leader or follower N");
        if (argc != 2 || strcmp(argv[0], "follower") != 0)
                return misused("no node to run: expected leader or follower N, or --dev");
        /* With leading zeros, two units could run the same follower. */
        if (!parse_u64(argv[1], &instance) || instance < 1 || instance > CONFIG_INSTANCE_MAX || argv[1][0] == '0') {
                (void)misused_value("follower", argv[1], "a number from 1 to 250 without leading zeros");
                /* The unit restarts after EXIT_USAGE, because settings can be repaired. Its name cannot. */
                return getenv("NOTIFY_SOCKET") ? EX_USAGE : EXIT_USAGE;
        }
        arguments->role = CONFIG_FOLLOWER;
        arguments->instance = (unsigned)instance;
        return -1;
}

static int read_dev_operands(int argc, char **argv, unsigned option_count, struct arguments *arguments)
{
        if (option_count > (arguments->tokens_given ? 2 : 1) || argc > (arguments->dev_directory ? 0 : 1))
                return misused("--dev with other arguments: expected at most --tokens-above, and then a directory");
        if (arguments->tokens_above > LIMIT_TOKEN / 2)
                return misused("--tokens-above leaves too few tokens: expected a number below 2^52");
        if (argc == 1)
                arguments->dev_directory = argv[0];
        if (arguments->dev_directory && !*arguments->dev_directory)
                return misused("--dev with an empty name: expected a directory, or nothing");
        return -1;
}

static int check_join(const struct arguments *arguments)
{
        struct address address;

        if (!address_parse(arguments->join, INI_PORT_PEERS, &address) || address.kind != ADDRESS_TCP || !address_is_plain(&address) || address_is_any(&address))
                return misused_value("--join", arguments->join, "a host name or address, such as 10.0.0.1");
        return -1;
}

static int read_arguments(int argc, char **argv, struct arguments *arguments)
{
        enum { CHECK_CONFIG = 256, DEV, JOIN, STATE_DIR, KNOWN, OFFER, PEERS, RESTORE, RECOVER, TOKENS_ABOVE, GRANTS_AFTER, ACCEPT_LOSS, FACTS, VERSION };
        static const struct option options[] = {
                { "config-dir", required_argument, NULL, 'c' },
                { "check-config", no_argument, NULL, CHECK_CONFIG },
                { "quiet", no_argument, NULL, 'q' },
                { "dev", optional_argument, NULL, DEV },
                { "join", required_argument, NULL, JOIN },
                { "state-dir", required_argument, NULL, STATE_DIR },
                { "known", no_argument, NULL, KNOWN },
                { "offer", no_argument, NULL, OFFER },
                { "peers", required_argument, NULL, PEERS },
                { "restore", required_argument, NULL, RESTORE },
                { "recover", no_argument, NULL, RECOVER },
                { "tokens-above", required_argument, NULL, TOKENS_ABOVE },
                { "grants-after", required_argument, NULL, GRANTS_AFTER },
                { "accept-loss", no_argument, NULL, ACCEPT_LOSS },
                { "facts", no_argument, NULL, FACTS },
                { "help", no_argument, NULL, 'h' },
                { "version", no_argument, NULL, VERSION },
                { 0 },
        };
        unsigned option_count = 0;
        int option;

        for (; (option = getopt_long(argc, argv, "+c:qh", options, NULL)) >= 0; option_count++)
                switch (option) {
                case 'c':
                        arguments->directory = optarg;
                        arguments->directory_given = true;
                        break;
                case CHECK_CONFIG:
                        arguments->check_only = true;
                        break;
                case 'q':
                        arguments->quiet = true;
                        break;
                case DEV:
                        arguments->dev = true;
                        arguments->dev_directory = optarg;
                        break;
                case JOIN:
                        arguments->join = optarg;
                        break;
                case STATE_DIR:
                        arguments->state_directory = optarg;
                        break;
                case KNOWN:
                        arguments->known = true;
                        break;
                case OFFER:
                        arguments->offer = true;
                        break;
                case PEERS:
                        arguments->peers = optarg;
                        break;
                case RESTORE:
                        arguments->restore = optarg;
                        break;
                case RECOVER:
                        arguments->recover = true;
                        break;
                case TOKENS_ABOVE:
                        if (!parse_u64(optarg, &arguments->tokens_above))
                                return misused_value("--tokens-above", optarg, "a token, which is a number");
                        arguments->tokens_given = true;
                        break;
                case GRANTS_AFTER:
                        if (!parse_duration_ms(optarg, &arguments->grants_after_ms) || arguments->grants_after_ms > LIMIT_TTL_MS)
                                return misused_value("--grants-after", optarg, "a duration such as 90s or 5min, up to 24h");
                        arguments->grants_given = true;
                        break;
                case ACCEPT_LOSS:
                        arguments->accept_loss = true;
                        break;
                case FACTS:
                        arguments->facts = true;
                        break;
                case 'h':
                        (void)fputs(usage, stdout);
                        return EXIT_SUCCESS;
                case VERSION:
                        (void)puts("dlockd " DLOCK_VERSION);
                        return EXIT_SUCCESS;
                default:
                        return EXIT_USAGE;   /* getopt said what */
                }
        if (arguments->dev)
                return read_dev_operands(argc - optind, argv + optind, option_count, arguments);
        if (arguments->check_only + arguments->recover + (arguments->restore != NULL) + (arguments->join != NULL) > 1)
                return misused("--check-config, --join, --restore and --recover exclude each other: expected one of them");
        if (arguments->quiet && !arguments->check_only)
                return misused("--quiet without --check-config: expected both");
        if (arguments->tokens_above != 0 && !arguments->restore)
                return misused("--tokens-above without --restore: expected both");
        if (arguments->grants_given && !arguments->recover && !arguments->restore)
                return misused("--grants-after alone: expected --restore or --recover with it");
        if (arguments->accept_loss && !arguments->recover && !arguments->restore)
                return misused("--accept-loss alone: expected --restore or --recover with it");
        if (arguments->facts && (arguments->accept_loss || (!arguments->recover && !arguments->restore)))
                return misused("--facts with another task: expected --restore or --recover, without --accept-loss");
        if (arguments->state_directory && !arguments->join)
                return misused("--state-dir without --join: expected both");
        if (arguments->offer && (!arguments->join || arguments->known || arguments->peers))
                return misused("--offer with another task: expected it with --join alone");
        if (arguments->known && !arguments->join)
                return misused("--known without --join: expected both");
        if (arguments->peers && (arguments->known || arguments->check_only || arguments->recover || arguments->restore))
                return misused("--peers with another task: expected it alone, or with --join");
        if (arguments->join && (arguments->known || arguments->peers) && check_join(arguments) >= 0)
                return EXIT_USAGE;
        if (!arguments->join || arguments->known || arguments->peers)
                return read_operands(argc - optind, argv + optind, arguments);
        return argc > optind ? misused("--join with a node: the cluster chooses its name") : check_join(arguments);
}

/* --- sockets: from systemd by name, else bound here --- */

/* The end of a message: the reason, and a way out. */
static const char *explain(int r)
{
        switch (-r) {
        case ENOENT:
                return "its directory does not exist: create it, or set another path";
        case EADDRINUSE:
                return "another process listens there, perhaps this node itself: stop it, or set another address";
        case EADDRNOTAVAIL:
                return "this host has no such address: set one of its own";
        case EACCES:
        case EROFS:
                return "this user has no permission: set another path or port, or run \"dlockd --dev\" for a test";
        default:
                return strerror(-r);
        }
}

/* Under systemd, the service cannot create socket files, so it gets its sockets from socket units. Such a unit can be active without a socket,
 * after it was masked for a moment or changed while it ran. */
static int bind_one(const struct config *config, const struct address *address, const char *key, struct listen_sockets *sockets)
{
        char text[LIMIT_ADDRESS_BYTES + 16], commands[DAEMON_REOPEN_BYTES], line[LIMIT_ADDRESS_BYTES + 512];
        int r = listen_bind(address, sockets);

        if (r >= 0)
                return 0;
        (void)snprintf(line, sizeof(line), "cannot listen on %s ([listen] %s): ", address_format(address, text), key);
        if ((r == -EACCES || r == -EROFS) && getenv("NOTIFY_SOCKET"))
                text_add(line, sizeof(line), "its socket unit passed no socket: to open it again, run %s;"
                         " \"systemctl --failed\" lists units with an error", daemon_reopen_commands(config, commands));
        else
                text_add(line, sizeof(line), "%s", explain(r));
        failure_say(MESSAGE_START_FAILED, line);
        return r;
}

static void compare(const struct config *config, const struct listen_sockets *adopted, const struct address *address, const char *key)
{
        char text[LIMIT_ADDRESS_BYTES + 16], commands[DAEMON_REOPEN_BYTES];

        if (!listen_has(adopted, address))
                diag_warning("[listen] %s has %s, but the socket unit does not: \"systemctl daemon-reload\", %s apply it",
                             key, address_format(address, text), daemon_reopen_commands(config, commands));
}

/* The service manager may pass sockets for clients to a node that serves none. Closed sockets refuse clients; open ones would let them wait. */
static void drop_unwanted(const struct config *config, struct listen_sockets *clients)
{
        if (config->clients.count > 0 || clients->count == 0)
                return;
        diag_warning("%s: the sockets for clients that were passed are not served: run \"systemctl daemon-reload\", then stop the socket unit",
                     config->witness ? "[node] witness = yes" : "[listen] clients = none");
        listen_close(clients);
}

static int open_sockets(const struct config *config, struct listen_sockets *clients, struct listen_sockets *peers)
{
        char line[256], commands[DAEMON_REOPEN_BYTES];
        int r = listen_adopt("clients", clients);
        bool passed, has_clients;

        if (r >= 0)
                r = listen_adopt("peers", peers);
        if (r < 0) {
                (void)snprintf(line, sizeof(line), "a descriptor passed by the service manager is not a listening socket: %s", strerror(-r));
                failure_say(MESSAGE_START_FAILED, line);
                return r;
        }
        passed = clients->count + peers->count > 0;
        drop_unwanted(config, clients);
        has_clients = clients->count > 0;
        for (size_t i = 0; i < config->clients.count; i++)
                if (has_clients) {
                        compare(config, clients, &config->clients.items[i], "clients");
                } else {
                        r = bind_one(config, &config->clients.items[i], "clients", clients);
                        if (r < 0)
                                return r;
                }
        if (peers->count > 0)
                compare(config, peers, &config->peers, "peers");
        else
                r = bind_one(config, &config->peers, "peers", peers);
        if (r >= 0 && passed && (clients->own[0] || peers->own[0]))
                diag_warning("one of the socket units passed no socket, so connections there cannot start this node: to open it again, run %s",
                             daemon_reopen_commands(config, commands));
        return r;
}

/* Each client needs a descriptor. A shell sets a low soft limit and a high hard limit. */
static void take_all_descriptors(void)
{
        struct rlimit files;

        if (getrlimit(RLIMIT_NOFILE, &files) < 0 || files.rlim_cur >= DESCRIPTORS)
                return;
        files.rlim_cur = MIN(files.rlim_max, (rlim_t)DESCRIPTORS);
        (void)setrlimit(RLIMIT_NOFILE, &files);
}

/* --- settings --- */

static int refuse_file(const char *path, char error[512])
{
        char directory[PATH_MAX];

        (void)snprintf(directory, sizeof(directory), "%s", path);
        (void)snprintf(error, 512, "%.200s is a file: expected its directory, %.200s", path, dirname(directory));
        return -ENOTDIR;
}

static int load(const struct arguments *arguments, struct config *ret_config, char error[512])
{
        struct stat status;

        if (stat(arguments->directory, &status) == 0 && !S_ISDIR(status.st_mode))
                return refuse_file(arguments->directory, error);
        if (access(arguments->directory, R_OK | X_OK) < 0 && (errno != ENOENT || arguments->directory_given)) {
                (void)snprintf(error, 512, "cannot read %.300s: %s: expected a directory with the ini files%s", arguments->directory, strerror(errno),
                               errno == EACCES ? " that the user of this node can read" : "");
                return -EACCES;
        }
        return config_load(arguments->directory, arguments->role, arguments->instance, ret_config, error);
}

/* The exit status. */
static int check(const struct arguments *arguments)
{
        struct config config;
        char error[512];

        if (load(arguments, &config, error) < 0) {
                diag_error("%s", error);
                return EXIT_USAGE;
        }
        if (!arguments->quiet)
                config_print(&config, stdout);
        return fflush(stdout) == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}

/* The exit status. */
static int join(const struct arguments *arguments)
{
        const struct join wish = {
                .address = arguments->join,
                .config_directory = arguments->directory,
                .state_directory = arguments->state_directory ? arguments->state_directory : "/var/lib/dlock",
        };

        if (arguments->peers)
                return join_set_peers(&wish, arguments->instance, arguments->peers);
        if (arguments->offer)
                return join_ask_for_offer(&wish);
        return arguments->known ? member_query_run(&wish, arguments->instance) : join_run(&wish);
}

/* The exit status. */
static int rescue(const struct arguments *arguments)
{
        bool has_units = !arguments->directory_given || getenv("DLOCK_SYSTEMCTL");
        struct config config;
        char error[512];

        if (load(arguments, &config, error) < 0) {
                diag_error("%s", error);
                return EXIT_USAGE;
        }
        return rescue_run(&(struct rescue){ .config = &config, .units_settings = has_units ? arguments->directory : NULL,
                                            .backup = arguments->restore, .tokens_above = arguments->tokens_above,
                                            .quiet_ms = arguments->grants_given ? (int64_t)arguments->grants_after_ms : -1,
                                            .accept_loss = arguments->accept_loss, .facts = arguments->facts });
}

/* -1: go on; else the exit status. */
static int load_or_wait(const struct arguments *arguments, struct config *ret_config)
{
        enum failure_next next = failure_pause();
        char error[512];

        while (next == FAILURE_TRY_AGAIN) {
                if (load(arguments, ret_config, error) >= 0)
                        return -1;
                next = failure_try_again(MESSAGE_START_FAILED, error);
        }
        return next == FAILURE_STOPPED ? EXIT_SUCCESS : EXIT_USAGE;
}

int main(int argc, char **argv)
{
        struct arguments arguments = { .directory = "/etc/dlock", .role = CONFIG_LEADER };
        struct listen_sockets clients = { 0 }, peers = { 0 };
        struct config config;
        int r = read_arguments(argc, argv, &arguments);

        if (r >= 0)
                return r;
        if (arguments.check_only)
                return check(&arguments);
        if (arguments.join || arguments.peers)
                return join(&arguments);
        notify_use_journal();
        (void)signal(SIGPIPE, SIG_IGN);
        (void)signal(SIGUSR2, SIG_IGN);              /* until the node handles it (on_host_stops) */
        (void)signal(SIGXFSZ, SIG_IGN);      /* a file over its size limit is then a failed write like any other */
        if (arguments.restore || arguments.recover)
                return rescue(&arguments);
        take_all_descriptors();
        if (arguments.dev)
                return dev_run(arguments.dev_directory, arguments.tokens_above);
        r = load_or_wait(&arguments, &config);
        if (r >= 0)
                return r;
        diag_set_level((enum diag_level)config.log_level);
        /* A node that stalls costs the clients of its host their leases. */
        memory_lock(MEMORY_CODE);
        r = open_sockets(&config, &clients, &peers) < 0 ? EXIT_FAILURE : daemon_run(&config, arguments.directory, &clients, &peers);
        listen_close(&clients);
        listen_close(&peers);
        return r;
}
