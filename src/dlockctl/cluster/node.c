/* node.c - steps that create, join, leave, recover and restore share. dlockd reads and writes the settings for them. */
#include "node.h"

#include <assert.h>
#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include "base/id128.h"
#include "base/os/clock.h"
#include "base/os/file.h"
#include "base/text.h"
#include "dlockctl/host/program.h"
#include "dlockctl/host/systemctl.h"
#include "format/status_line.h"

/* How long to wait for a new cluster, without --timeout. */
#define PATIENCE_MS 60000
#define DLOCKD_OPTIONS_MAX 5

/* --- files and addresses --- */

const char *node_read_file(const char *name)
{
        const char *path = phrase("%s/%s", host_config_directory(), name);
        /* The subdirectory cluster/ belongs to the user of the nodes, so root must not trust what is there. */
        _cleanup_fclose_ FILE *file = text_after(name, "cluster/") ? file_open_untrusted(path) : fopen(path, "re");
        char text[8192];

        /* ELOOP comes from a symbolic link in cluster/, which dlock has not written. */
        if (!file && (errno == ENOENT || errno == ENOTDIR || errno == ELOOP))
                return "";

        const size_t size = file ? fread(text, 1, sizeof(text) - 1, file) : 0;
        if (!file || ferror(file))
                tool_die(EXIT_USAGE, "cannot read %s: %s", path, strerror(errno));
        return phrase("%.*s", (int)size, text);
}

/* People type IPv6 addresses without brackets, too. */
bool node_parse_address(const char *text, struct address *ret_address)
{
        const bool has_several_colons = strchr(text, ':') != strrchr(text, ':');

        if (has_several_colons && text[0] != '[')
                text = phrase("[%s]", text);
        if (!address_parse(text, NODE_PORT, ret_address))
                return false;
        return ret_address->kind == ADDRESS_TCP && address_is_plain(ret_address) && !address_is_any(ret_address);
}

const char *node_format_address(const struct address *address)
{
        char text[LIMIT_ADDRESS_BYTES + 16];

        return phrase("%s", address_format(address, text));
}

/* --- running dlockd --- */

/* The two variables let tests use their own directory and their own systemctl. */
void node_require_root(const char *task)
{
        if (geteuid() != 0 && !getenv("DLOCK_CONFIG_DIR"))
                tool_die(EXIT_USAGE, "only root can %s: run this command with sudo", task);
        if (!systemd_runs() && !getenv("DLOCK_SYSTEMCTL"))
                tool_die(EXIT_USAGE, "systemd does not run on this host, but the node needs it");
}

/* For example: dlockd --config-dir=/etc/dlock --check-config follower 2 */
int node_run_dlockd(const char *const options[], unsigned number, const char **ret_output)
{
        const char *argv[2 + DLOCKD_OPTIONS_MAX + 3] = { host_dlockd(),
                                                         phrase("--config-dir=%s", host_config_directory()) };
        size_t count = 2;

        for (size_t i = 0; options[i]; i++) {
                assert(i < DLOCKD_OPTIONS_MAX);
                argv[count++] = options[i];
        }
        if (number == 0) {
                argv[count++] = "leader";
        } else {
                argv[count++] = "follower";
                argv[count++] = phrase("%u", number);
        }
        argv[count] = NULL;

        /* dlockd gets its state directory in the same way as from systemd. */
        (void)setenv("STATE_DIRECTORY", units_directory(number), 1);
        const int r = program_run(argv, /* input= */ NULL, ret_output);
        (void)unsetenv("STATE_DIRECTORY");
        return r;
}

void node_require_success(int r)
{
        if (r == -ENOENT)
                tool_die(EXIT_USAGE, "%s is missing: install the package dlock-server, and run this command again",
                         host_dlockd());
        if (r < 0)
                tool_die(EXIT_USAGE, "cannot run %s: %s", host_dlockd(), strerror(-r));
        if (r > 0)
                tool_exit(EXIT_USAGE); /* dlockd has said why */
}

static const char *find_database(const char *directory, const char *usual)
{
        if (file_may_exist(phrase("%s/dlock.db", directory)))
                return directory;
        return file_may_exist(phrase("%s/dlock.db", usual)) ? usual : NULL;
}

/* "clients" is a list with commas, such as "/run/dlock/leader.sock,10.0.0.1". Returns its first entry if that is a
 * path, and otherwise "". */
static const char *find_socket(const char *clients)
{
        if (clients[0] != '/')
                return "";
        return phrase("%.*s", (int)strcspn(clients, ","), clients);
}

int node_try_settings(unsigned number, struct node_settings *ret_settings)
{
        const char *text;
        int r = node_run_dlockd((const char *[]){ "--check-config", NULL }, number, &text);
        const char *clients = fields_get(text, "clients");

        *ret_settings = (struct node_settings){
                .number = number,
                .peers = fields_get(text, "peers"),
                .advertise = fields_get(text, "advertise"),
                .join = fields_get(text, "join"),
                .directory = fields_get(text, "directory"),
                .database = find_database(fields_get(text, "directory"), units_directory(number)),
                .socket = find_socket(clients),
        };
        return r;
}

struct node_settings node_read_settings(unsigned number)
{
        struct node_settings settings;

        node_require_success(node_try_settings(number, &settings));
        return settings;
}

void node_end(unsigned number, const char *spared, const char *why)
{
        const char *directory = node_read_settings(number).database;

        tool_require(units_end(number, /* directory= */ NULL, /* spared= */ NULL));
        if (directory && !units_move_away(number, directory, spared, why))
                tool_exit(EXIT_USAGE);
        units_sync();
}

void node_write_address(unsigned number, const struct address *address)
{
        const char *options[] = { phrase("--peers=%s", node_format_address(address)), NULL };

        node_require_success(node_run_dlockd(options, number, NULL));
}

/* --- the running node --- */

void node_write_generation(const char *cluster)
{
        const char *line = phrase("%s\n", cluster);
        struct id128 id;

        if (!id128_parse(cluster, &id))
                return;
        const int r = file_replace(host_config_directory(), "generation", line, strlen(line), 0644);
        if (r < 0)
                tool_warn(
                        "cannot write %s/generation: %s; users who knew another cluster on this host must run "
                        "\"dlockctl forget-cluster\"",
                        host_config_directory(), strerror(-r));
}

/* Ends the command if the node will never create a cluster. To clients, a node says "joining" both while it listens for
 * an existing cluster, and after it has found its former one. Its status for systemd says so only in the second
 * case. */
static void refuse_former_member(const struct dlock_status *status, const char *unit)
{
        PHRASE_SCOPE;

        if (strcmp(status->role, "removed") == 0)
                tool_die(EXIT_USAGE,
                         "this host was removed from a cluster: to join it again, run \"dlockctl invite\" on a "
                         "member; for a new cluster, run \"dlockctl leave\" here first");
        if (strcmp(status->role, "joining") == 0 && status_line_parse(node_read_status(unit)).role == STATUS_JOINING)
                tool_die(EXIT_USAGE,
                         "this host was a member of a cluster that still runs, so it makes no second one: run "
                         "\"dlockctl invite leader\" on a member, and the printed command here");
}

void node_wait_for_cluster(const struct tool *tool, unsigned number, const char *socket)
{
        const struct dlock_request request = { .operation = DLOCK_OP_STATUS, .timeout_ms = NODE_ANSWER_MS };
        uint64_t give_up_at_ms = clock_boottime_ms() + (tool->timeout_ms ? tool->timeout_ms : PATIENCE_MS);
        const char *unit = units_of(number).service;
        struct dlock_answer answer = { .outcome = DLOCK_UNKNOWN };
        _cleanup_dlock_ struct dlock *dlock = NULL;
        bool has_warned = false;

        tool_require(tool_new_handle(tool, socket, &dlock));
        /* Root's clients on this host belong to this cluster from now on. */
        (void)dlock_forget_cluster(dlock);
        for (;;) {
                const int r = dlock_ask(dlock, &request, &answer);
                const bool has_status = answer.outcome == DLOCK_YES;

                if (r >= 0 && has_status && answer.status->leader[0] != '\0')
                        break;
                if (has_status)
                        refuse_former_member(answer.status, unit);
                if (has_status && answer.status->members > 1 && !has_warned) {
                        tool_warn(
                                "this host is a member of a cluster already, and waits for its majority; "
                                "if that is lost for good, run \"dlockctl recover\"");
                        has_warned = true;
                }
                if (clock_boottime_ms() >= give_up_at_ms)
                        tool_die(EXIT_UNKNOWN,
                                 "%s is started, but has no working cluster: \"journalctl -u %s\" says why", unit,
                                 unit);
                (void)poll(NULL, 0, NODE_POLL_MS);
        }
        node_write_generation(answer.status->cluster);
}

static const char *read_property(const char *unit, const char *name)
{
        const char *argv[] = { host_systemctl(), "show", phrase("--property=%s", name), "--value", unit, NULL };
        const char *output;

        if (program_run(argv, /* input= */ NULL, &output) != 0)
                return "";
        return phrase("%.*s", (int)strcspn(output, "\n"), output);
}

const char *node_read_status(const char *unit)
{
        return read_property(unit, "StatusText");
}

bool node_is_listening(const char *socket_unit)
{
        return strcmp(read_property(socket_unit, "ActiveState"), "active") == 0;
}

/* A node answers a consistent read only when it has caught up. The name of the lock does not matter. */
bool node_has_caught_up(struct dlock *dlock)
{
        const struct dlock_request request = {
                .operation = DLOCK_OP_CHECK, .lock = "any", .consistent = 1, .timeout_ms = NODE_ANSWER_MS
        };
        struct dlock_answer answer;

        return dlock_ask(dlock, &request, &answer) == 0 && (answer.outcome == DLOCK_YES || answer.outcome == DLOCK_NO);
}
