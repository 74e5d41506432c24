#include "libdlock/servers.h"

#include <dirent.h>
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/cleanup.h"
#include "base/name.h"
#include "base/text.h"
#include "config/table.h"
#include "libdlock/tunnel.h"

static int _printf_(2, 3) refuse(char error[SERVERS_ERROR_BYTES], const char *format, ...)
{
        va_list values;

        va_start(values, format);
        (void)vsnprintf(error, SERVERS_ERROR_BYTES, format, values);
        va_end(values);
        return -EINVAL;
}

/* --- from text --- */

static int take_server(struct address *server, const char *item, char error[SERVERS_ERROR_BYTES])
{
        const char *why, *login = text_after(item, ADDRESS_SSH_PREFIX);

        if (strcasecmp(item, "local") == 0) {
                *server = (struct address){ .kind = ADDRESS_UNIX };
                return 0;
        }
        if (login && !tunnel_parse(login, server))
                return refuse(error, "invalid server %.120s: expected ssh://[USER@]HOST[:PORT], with names of letters, digits, '.', '_' and '-'", item);
        if (login)
                return 0;
        why = ini_address(item, INI_PORT_CLIENTS, server);
        if (!why)
                return 0;
        return refuse(error, "invalid server %.120s%s: %s%sexpected local, a socket path, or a host name or address such as 127.0.0.1:%d", item,
                      strlen(item) > 120 ? "..." : "", why, *why ? "; " : "", INI_PORT_CLIENTS);
}

/* Adds the servers in text to those wanted already. -EINVAL, -ENOMEM: nothing is added. */
static int servers_add(struct servers *servers, const char *text, char error[SERVERS_ERROR_BYTES])
{
        char item[LIMIT_ADDRESS_BYTES + 1];
        size_t count = servers->wanted_count, commas = 0;
        struct address *wanted;

        for (const char *s = text; *s; s++)
                commas += *s == ',';
        if (count + commas >= SERVERS_MAX)
                return refuse(error, "too many servers: expected at most %d", SERVERS_MAX);
        /* Not by reallocarray(3): see base/alloc.c. */
        wanted = realloc(servers->wanted, (count + commas + 1) * sizeof(wanted[0]));
        if (!wanted)
                return refuse(error, "no memory left"), -ENOMEM;
        servers->wanted = wanted;
        for (const char *cursor = text; ini_list_next(&cursor, item, sizeof(item)); count++) {
                int r = take_server(&wanted[count], item, error);

                if (r < 0)
                        return r;
        }
        if (count == servers->wanted_count)
                return refuse(error, "no server in \"%.120s\": expected at least one", text);
        servers->wanted_count = count;
        return 0;
}

int servers_set(struct servers *servers, const char *text, char error[SERVERS_ERROR_BYTES])
{
        struct servers wanted = { 0 };
        int r = servers_add(&wanted, text, error);

        if (r == 0) {
                free(servers->wanted);
                servers->wanted = TAKE_POINTER(wanted.wanted);
                servers->wanted_count = wanted.wanted_count;
        }
        free(wanted.wanted);
        return r;
}

/* --- from the ini file --- */

struct client_ini {
        struct servers *servers;
        bool given;
};

static bool take_value(void *user, _unused_ unsigned line, _unused_ const struct value *key, const char *value,
                       char problem[READER_ERROR_BYTES])
{
        struct client_ini *ini = user;

        if (!ini->given)
                ini->servers->wanted_count = 0;      /* instead of the default */
        ini->given = true;
        return servers_add(ini->servers, value, problem) == 0;
}

int servers_load(struct servers *servers, const char *path, char error[SERVERS_ERROR_BYTES])
{
        static const struct value keys[] = { { "servers", .section = "client" }, { 0 } };
        struct client_ini ini = { .servers = servers };
        int r;
        _cleanup_fclose_ FILE *file = ini_open(path, &r, error);

        if (r < 0 && r != -ENOENT)
                return r;
        r = servers_set(servers, "local", error);
        if (r < 0 || !file)
                return r;
        return ini_read_table(file, path, (struct ini_table){ keys, " or ", take_value, &ini }, error);
}

/* --- the sockets that are there --- */

bool servers_is_usual_socket(const char *path)
{
        const char *name = basename(path);
        size_t size = strlen(name);

        if (strcmp(name, "leader.sock") == 0)
                return true;
        return strncmp(name, "follower-", 9) == 0 && size > 14 && strcmp(name + size - 5, ".sock") == 0;
}

static int is_socket_name(const struct dirent *item)
{
        return servers_is_usual_socket(item->d_name);
}

/* leader.sock, then follower-2.sock before follower-10.sock. */
static int compare_names(const struct dirent **a, const struct dirent **b)
{
        bool a_leads = strcmp((*a)->d_name, "leader.sock") == 0, b_leads = strcmp((*b)->d_name, "leader.sock") == 0;

        if (a_leads != b_leads)
                return a_leads ? -1 : 1;
        return strverscmp((*a)->d_name, (*b)->d_name);
}

static int add_found(struct servers *servers, const struct address *address)
{
        if (servers->found_count == SERVERS_MAX)
                return 0;
        if (!ARRAY_TRY_RESERVE(servers->found, servers->found_capacity, servers->found_count + 1))
                return -ENOMEM;
        servers->found[servers->found_count++] = *address;
        return 0;
}

static int add_local(struct servers *servers)
{
        const char *directory = servers->directory ? servers->directory : SERVERS_DIRECTORY;
        struct dirent **items = NULL;
        int count = scandir(directory, &items, is_socket_name, compare_names), r = 0;

        for (int i = 0; i < count; i++) {
                char path[LIMIT_ADDRESS_BYTES];
                int size = snprintf(path, sizeof(path), "%s/%s", directory, items[i]->d_name);
                struct address address;

                if (r == 0 && size < (int)sizeof(path) && address_parse(path, 0, &address))
                        r = add_found(servers, &address);
                free(items[i]);
        }
        free(items);
        return r;
}

int servers_find(struct servers *servers)
{
        int r = 0;

        servers->found_count = 0;
        for (size_t i = 0; r == 0 && i < servers->wanted_count; i++)
                r = *servers->wanted[i].host ? add_found(servers, &servers->wanted[i]) : add_local(servers);
        return r;
}

/* --- the nodes that are not there --- */

static int is_node_name(const struct dirent *item)
{
        const char *number = item->d_name + strlen("follower-");

        if (strncmp(item->d_name, "follower-", strlen("follower-")) != 0)
                return strcmp(item->d_name, "leader") == 0;
        return *number && strlen(number) < 10 && number[strspn(number, "0123456789")] == 0;
}

/* On a host that has joined a cluster, dlock-leader would make a second one. A node may also run without its sockets, as after rescue
 * mode. "systemctl start" would do nothing then, but "restart" helps in both cases. */
void servers_advise(const struct servers *servers, char advice[SERVERS_ADVICE_BYTES])
{
        struct dirent **items = NULL;
        int count = scandir(servers->state_directory ? servers->state_directory : SERVERS_STATE_DIRECTORY, &items, is_node_name, versionsort);
        /* The first start of a node makes that directory. */
        bool is_just_installed = count < 0 && access(servers->node_settings ? servers->node_settings : "/etc/dlock/leader.ini", F_OK) == 0;

        (void)snprintf(advice, SERVERS_ADVICE_BYTES, "for a node here, %srun \"dlockctl create ADDRESS\" for a new cluster, or \"dlockctl join ADDRESS CODE\" for an existing one%s",
                       count < 0 && !is_just_installed ? "install dlock-server, and " : "", is_just_installed ? "; to try dlock on this host alone: systemctl start dlock-leader" : "");
        if (count > 0)
                (void)snprintf(advice, SERVERS_ADVICE_BYTES, "to start the nodes of this host: systemctl restart");
        for (int i = 0; i < count; i++) {
                const char *number = strchr(items[i]->d_name, '-');

                if (strlen(advice) + sizeof(" dlock-follower@123456789") <= SERVERS_ADVICE_BYTES)
                        text_add(advice, SERVERS_ADVICE_BYTES, " dlock-%s%.9s", number ? "follower@" : "leader", number ? number + 1 : "");
                free(items[i]);
        }
        free(items);
        if (access(servers->systemd_directory ? servers->systemd_directory : "/run/systemd/system", F_OK) != 0)
                (void)snprintf(advice, SERVERS_ADVICE_BYTES, "to try dlock here, see \"Without systemd\" in dlockd(8)");
}

void servers_done(struct servers *servers)
{
        free(servers->wanted);
        free(servers->found);
        *servers = (struct servers){ 0 };
}
