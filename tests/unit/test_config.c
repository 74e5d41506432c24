/* Settings: accepted and refused texts, the messages, and that printed settings are read back. */
#include <check.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "config/host.h"
#include "config/keys.h"
#include "config/settings.h"
#include "unit/scratch.h"

static char error[512];
static struct config config;

static char *path_of(const char *name, char path[128])
{
        (void)snprintf(path, 128, "%s/%.60s", directory, name);
        return path;
}

static void write_file(const char *name, const void *text, size_t size)
{
        char path[128];
        _cleanup_fclose_ FILE *file = fopen(path_of(name, path), "we");

        ck_assert_ptr_nonnull(file);
        ck_assert_uint_eq(fwrite(text, 1, size, file), size);
}

static void setup(void)
{
        make_directory();
        (void)unsetenv("STATE_DIRECTORY");
        error[0] = 0;
        memset(&config, 0x5a, sizeof(config));
}

static int load_leader(const char *text)
{
        write_file("leader.ini", text, strlen(text));
        return config_load(directory, CONFIG_LEADER, 0, &config, error);
}

/* text is refused. The message has the file, this line, these words, and what is expected. config is untouched. */
static void assert_refused(const char *text, unsigned line, const char *words)
{
        static const struct config untouched = { 0 };
        char place[160], path[128];

        config = untouched;
        ck_assert_msg(load_leader(text) == -EINVAL, "accepted: %s", text);
        ck_assert_int_eq(memcmp(&config, &untouched, sizeof(config)), 0);
        (void)snprintf(place, sizeof(place), "%s:%u: ", path_of("leader.ini", path), line);
        ck_assert_msg(strncmp(error, place, strlen(place)) == 0, "%s: %s", text, error);
        ck_assert_msg(strstr(error, words) != NULL, "%s: %s", text, error);
        ck_assert_msg(strstr(error, ": expected ") || strstr(error, "; expected "), "%s: %s", text, error);
        ck_assert_ptr_null(strchr(error, '\n'));
}

/* Reads the printed settings again, and prints the same. */
static void assert_prints_back(const struct config *printed, enum config_role role, unsigned instance)
{
        static struct config_settings settings;
        _cleanup_free_ char *first = NULL, *second = NULL;
        size_t size;
        struct config again;
        FILE *file = open_memstream(&first, &size);

        config_print(printed, file);
        (void)fclose(file);
        file = fmemopen(first, size, "r");
        ck_assert_msg(config_settings_load_stream(file, "printed", role, instance, &settings, &again, error) == 0, "%s\n%s", error, first);
        (void)fclose(file);
        file = open_memstream(&second, &size);
        config_print(&again, file);
        (void)fclose(file);
        ck_assert_str_eq(first, second);
}

FIXTURE(setup, remove_directory)

TEST(without_files_all_is_default)
{
        ck_assert_int_eq(config_load(directory, CONFIG_LEADER, 0, &config, error), 0);
        ck_assert_str_eq(config.name, "leader");
        ck_assert_str_eq(config.directory, "/var/lib/dlock/leader");
        ck_assert_uint_eq(config.clients.count, 2);
        ck_assert_str_eq(config.clients.items[0].host, "/run/dlock/leader.sock");
        ck_assert_uint_eq(config.clients.items[1].port, 7401);
        ck_assert_str_eq(config.peers.host, "127.0.0.1");
        ck_assert_uint_eq(config.peers.port, 7402);
        ck_assert_uint_eq(config.join.count, 0);
        ck_assert(!config.bootstrap_now && !config.allow_insecure && !config.has_advertise);
        ck_assert_uint_eq(config.max_voters, 5);
        ck_assert_uint_eq(config.timeout_ms, 1000);
        ck_assert_uint_eq(config.heartbeat_ms, 100);

        ck_assert_int_eq(config_load(directory, CONFIG_FOLLOWER, 7, &config, error), 0);
        ck_assert_str_eq(config.name, "follower-7");
        ck_assert_str_eq(config.clients.items[0].host, "/run/dlock/follower-7.sock");
        ck_assert_str_eq(config.peers.host, "127.77.0.7");
        ck_assert_uint_eq(config.join.count, 1);
}

TEST(file_of_one_follower_replaces_keys_of_the_shared_one)
{
        static const char shared[] = "[node]\nname = n-%i\n[log]\nkeep_entries = 5\n", own[] = "[log]\nkeep_entries = 6\n";

        write_file("follower.ini", shared, strlen(shared));
        write_file("follower-2.ini", own, strlen(own));
        ck_assert_int_eq(config_load(directory, CONFIG_FOLLOWER, 2, &config, error), 0);
        ck_assert_str_eq(config.name, "n-2");
        ck_assert_uint_eq(config.keep_entries, 6);
        ck_assert_int_eq(config_load(directory, CONFIG_FOLLOWER, 3, &config, error), 0);
        ck_assert_str_eq(config.name, "n-3");
        ck_assert_uint_eq(config.keep_entries, 5);
}

TEST(state_directory_of_the_unit_is_the_default_directory)
{
        ck_assert_int_eq(setenv("STATE_DIRECTORY", "/srv/state", 1), 0);
        ck_assert_int_eq(config_load(directory, CONFIG_LEADER, 0, &config, error), 0);
        ck_assert_str_eq(config.directory, "/srv/state");
}

TEST(values_are_taken_up_to_their_bounds)
{
        ck_assert_msg(load_leader("[cluster]\nmax_voters = 1\nmin_voters = 1\n[election]\ntimeout = 60s\nheartbeat = 20s\n[log]\nkeep_entries = 0\n") == 0,
                      "%s", error);
        ck_assert_uint_eq(config.max_voters, 1);
        ck_assert_uint_eq(config.timeout_ms, 60000);
        ck_assert_uint_eq(config.heartbeat_ms, 20000);
        ck_assert_int_eq(load_leader("[election]\ntimeout = 100ms\nheartbeat = 10ms\n[log]\nkeep_entries = 100000000\n[cluster]\nmax_voters = 9\n"), 0);
}

TEST(values_beyond_their_bounds_are_refused)
{
        assert_refused("[cluster]\nmax_voters = 0\n", 2, "max_voters");
        assert_refused("[cluster]\nmax_voters = 10\n", 2, "1 to 9");
        assert_refused("[cluster]\nmax_voters = -1\n", 2, "max_voters");
        assert_refused("[cluster]\nmax_voters = 3x\n", 2, "max_voters");
        assert_refused("[election]\n\ntimeout = 99ms\n", 3, "timeout");
        assert_refused("[election]\ntimeout = soon\n", 2, "timeout");
        assert_refused("[log]\nkeep_entries = 100000001\n", 2, "keep_entries");
        assert_refused("[log]\nkeep_entries = 99999999999999999999\n", 2, "keep_entries");
        assert_refused("[node]\nname = a b\n", 2, "name");
        assert_refused("[node]\ndirectory = relative\n", 2, "directory");
        assert_refused("[diagnostics]\nlevel = loud\n", 2, "level");
        assert_refused("[cluster]\nbootstrap = later\n", 2, "bootstrap");
        assert_refused("[listen]\nclients = host.example:7401\n", 2, "invalid clients host.example:7401: expected none, or up to 8 socket paths and numeric addresses");
        assert_refused("[listen]\npeers = 127.0.0.1:0\n", 2, "peers");
        assert_refused("[listen]\npeers = 127.0.0.1:65536\n", 2, "peers");
        assert_refused("[listen]\nclients = /run/a-path-of-108-bytes-is-one-more-than-a-socket-may-have/as-sun_path-has-room-for-107-and-the-zero-behind\n", 2,
                       "at most 107 bytes");
        assert_refused("[listen]\nallow_insecure = yes\n[peer]\nadvertise = 0.0.0.0:7402\n", 4, "not the address of one host");
        assert_refused("[listen]\nallow_insecure = yes\n[cluster]\njoin = 10.0.0.1:7402, [0::0]:7402\n", 4, "invalid join [0::0]:7402: this is not");
}

TEST(unknown_sections_and_keys_are_refused)
{
        assert_refused("[nodes]\n", 1, "[nodes]");
        assert_refused("[node]\nnames = x\n", 2, "names");
        assert_refused("[log]\nname = x\n", 2, "name");
        assert_refused("name = x\n", 1, "section");
        assert_refused("[node]\nname\n", 2, "key = value");
        assert_refused("[cluster]\nmax_voters = 1\nmin_voters = 2\n", 3, "min_voters");
        assert_refused("[node]\nname = a\nname = b\n", 3, "name");
        assert_refused("[node\nname = a\n", 1, "expected [section]");
}

TEST(lines_that_are_no_ini_are_refused)
{
        static const char zero[] = "[node]\nname = a\0b\n";
        char text[5000];

        write_file("leader.ini", zero, sizeof(zero) - 1);
        ck_assert_int_eq(config_load(directory, CONFIG_LEADER, 0, &config, error), -EINVAL);
        ck_assert_ptr_nonnull(strstr(error, "leader.ini:2: a zero byte"));
        assert_refused("[node]\nname = ; b\n", 2, "name has no value");
        assert_refused("[node]\nname = ''\n", 2, "name has no value");
        assert_refused("[node]\nname =\n", 2, "name has no value");
        assert_refused("[node]\nname = a\n b\n", 3, "expected key = value");
        assert_refused("[node]\n= a\n", 2, "expected key = value");
        assert_refused("[node]\nname = a\x01\n", 2, "control");
        assert_refused("[node]\ndirectory = /\xff\n", 2, "UTF-8");
        assert_refused("[node]\nname = a\n[]\n", 3, "unknown section []");
        assert_refused("[node] name = a\n", 1, "alone on its line");
        assert_refused("[node]\nname = a\n\n[nodes]\n; nothing\n", 4, "unknown section [nodes]");
        (void)snprintf(text, sizeof(text), "[node]\nname = %04610d\n", 1);
        assert_refused(text, 2, "more than 4608 bytes");
}

TEST(pipe_in_place_of_a_file_is_refused_at_once)
{
        char path[128];

        ck_assert_int_eq(mkfifo(path_of("leader.ini", path), 0600), 0);
        ck_assert_int_eq(config_load(directory, CONFIG_LEADER, 0, &config, error), -EINVAL);
        ck_assert_ptr_nonnull(strstr(error, "leader.ini is a pipe: expected a file"));
        ck_assert_int_eq(unlink(path), 0);
        /* A file that is masked like a unit has no settings. */
        ck_assert_int_eq(symlink("/dev/null", path), 0);
        ck_assert_msg(config_load(directory, CONFIG_LEADER, 0, &config, error) == 0, "%s", error);
        ck_assert_int_eq(unlink(path), 0);
}

TEST(nothing_of_a_long_line_is_lost)
{
        char text[20000];

        (void)snprintf(text, sizeof(text), "[node]\ndirectory = /%0479d\nname = x\n", 1);
        ck_assert_msg(load_leader(text) == 0, "%s", error);
        ck_assert_uint_eq(strlen(config.directory), 480);
        ck_assert_str_eq(config.name, "x");
        (void)snprintf(text, sizeof(text), "[node]\ndirectory = /%0480d\nname = x\n", 1);
        assert_refused(text, 2, "up to 480 bytes");
        /* The rest of a long comment is not read as another line. */
        (void)snprintf(text, sizeof(text), "[node]\n;%09000d name = y\nname = x ; %09000d\n", 1, 1);
        ck_assert_msg(load_leader(text) == 0, "%s", error);
        ck_assert_str_eq(config.name, "x");
        (void)snprintf(text, sizeof(text), "[cluster]\njoin = a,\n  %02500d,\n  %02500d\n", 1, 1);
        assert_refused(text, 4, "the value of join has more than 4608 bytes");
        (void)snprintf(text, sizeof(text), "[node]\n%0500d = x\n", 1);
        assert_refused(text, 2, "unknown key");
        (void)snprintf(text, sizeof(text), "[%0500d]\n", 1);
        assert_refused(text, 1, "unknown section");
}

/* inih takes lines of 198 bytes: the rest goes on in another line, which may begin and end anywhere. */
TEST(a_value_is_whole_wherever_it_is_parted)
{
        char text[1024], path[512];

        for (int size = 100; size < 300; size++) {
                (void)snprintf(path, sizeof(path), "/%0*d  =: [b] c#,;d, e", size, 1);
                (void)snprintf(text, sizeof(text), "[node]\ndirectory = %s\nname = x\n", path);
                ck_assert_msg(load_leader(text) == 0, "%s", error);
                ck_assert_str_eq(config.directory, path);
        }
        (void)snprintf(text, sizeof(text), "[node]\ndirectory = /a%300sb\n", "");
        assert_refused(text, 2, "too many spaces");
        assert_refused("[node]\nname = \"a ;b\"\n", 2, "a ';' after a space");
}

/* text is accepted, and config_print then prints this line. */
static void assert_typed(const char *text, const char *line)
{
        _cleanup_free_ char *printed = NULL;
        char wanted[1024];
        size_t size;
        FILE *file = open_memstream(&printed, &size);

        ck_assert_msg(load_leader(text) == 0, "%s\n%s", error, text);
        config_print(&config, file);
        (void)fclose(file);
        (void)snprintf(wanted, sizeof(wanted), "\n%s\n", line);
        ck_assert_msg(strstr(printed, wanted) != NULL, "%s\nis not read as %s, but as\n%s", text, line, printed);
}

TEST(words_and_names_have_any_letter_case)
{
        static const char *const yes[] = { "yes", "Yes", "YES", "true", "True", "on", "1" }, *const no[] = { "no", "No", "false", "off", "OFF", "0" };
        char text[128];

        for (size_t i = 0; i < ARRAY_SIZE(yes); i++) {
                (void)snprintf(text, sizeof(text), "[listen]\nallow_insecure = %s\n", yes[i]);
                assert_typed(text, "allow_insecure = yes");
        }
        for (size_t i = 0; i < ARRAY_SIZE(no); i++) {
                (void)snprintf(text, sizeof(text), "[listen]\nallow_insecure = %s\n", no[i]);
                assert_typed(text, "allow_insecure = no");
        }
        assert_typed("[diagnostics]\nlevel = Debug\n", "level = debug");
        assert_typed("[cluster]\nbootstrap = Now\n", "bootstrap = now");
        assert_typed("[Cluster]\nMax_Voters = 3\n", "max_voters = 3");
        assert_typed("[ CLUSTER ]\nMAX_VOTERS = 3\n", "max_voters = 3");
        assert_typed("[cluster]\njoin = None\n", "join = none");
        assert_typed("[cluster]\njoin = None\n[peer]\nadvertise = NONE\n[listen]\nclients = None\n", "clients = none");
        assert_typed("[node]\ndirectory = Auto\n", "directory = /var/lib/dlock/leader");
        assert_refused("[cluster]\nmax_voters = 3\n[Cluster]\nMAX_VOTERS = 4\n", 4, "max_voters is set again after line 2");
}

TEST(durations_are_read_as_on_the_command_line)
{
        assert_typed("[election]\ntimeout = 5\n", "timeout = 5s");
        assert_typed("[election]\ntimeout = 5 s\n", "timeout = 5s");
        assert_typed("[election]\ntimeout = 0.5s\n", "timeout = 500ms");
        assert_typed("[election]\ntimeout = 0min 30s\n", "timeout = 30s");
        assert_typed("[election]\ntimeout = \"1 min\"\n", "timeout = 60s");
        assert_refused("[election]\ntimeout = 5x\n", 2, "invalid timeout 5x: expected a duration from 100ms to 60s");
        assert_refused("[election]\ntimeout = 2min\n", 2, "invalid timeout 2min: expected a duration from 100ms to 60s");
}

TEST(lines_are_read_as_people_type_them)
{
        /* Quotes. */
        assert_typed("[node]\nname = \"west-1\"\n", "name = west-1");
        assert_typed("[cluster]\nmax_voters = '3'\n", "max_voters = 3");
        assert_typed("[cluster]\njoin = \"127.0.0.9\", '127.0.0.8:1'\n", "join = 127.0.0.9:7402, 127.0.0.8:1");
        assert_typed("[cluster]\njoin = \"127.0.0.9, 127.0.0.8:1\"\n", "join = 127.0.0.9:7402, 127.0.0.8:1");
        /* A colon, and indentation. */
        assert_typed("[cluster]\nmax_voters: 3\n", "max_voters = 3");
        assert_typed("[cluster]\n\tmax_voters = 3\n\tmin_voters = 2\n", "min_voters = 2");
        assert_typed("  [cluster]\n    max_voters = 3\n      min_voters = 2\n", "min_voters = 2");
        /* Comments. */
        assert_typed("[cluster] ; who votes\nmax_voters = 3 ; not more\n", "max_voters = 3");
        assert_typed("[cluster]\nmax_voters = 3\t# \"not more\n", "max_voters = 3");
        assert_typed("# Gr\xf6\xdf" "e\n[cluster]\nmax_voters = 3 ; gro\xdf\n", "max_voters = 3");
        assert_typed("[node]\nname = 'a' ; it's b\n", "name = a");
        assert_typed("[node]\ndirectory = /srv/a;b#c\n", "directory = /srv/a;b#c");
        assert_refused("[node]\ndirectory = \"/srv/a #1\"\n", 2, "begins a comment");
        /* Ends of lines. */
        assert_typed("\xef\xbb\xbf[cluster]\r\nmax_voters = 3\r\n", "max_voters = 3");
        assert_typed("; old\r[cluster]\rmax_voters = 3\r", "max_voters = 3");
}

TEST(lists_are_read_as_people_type_them)
{
        char text[8000] = "[listen]\nallow_insecure = yes\n[cluster]\njoin = ";

        assert_typed("[cluster]\njoin = 127.0.0.9, 127.0.0.8,\n", "join = 127.0.0.9:7402, 127.0.0.8:7402");
        assert_typed("[cluster]\njoin = 127.0.0.9,\n  127.0.0.8, ; the old one\n\n  [::1]:5\nmax_voters = 3\n", "join = 127.0.0.9:7402, 127.0.0.8:7402, [::1]:5");
        assert_typed("[cluster]\njoin =\n\t127.0.0.9\n\t127.0.0.8\n", "join = 127.0.0.9:7402, 127.0.0.8:7402");
        assert_typed("[cluster]\n  join = 127.0.0.9,\n  max_voters = 3\n", "max_voters = 3");
        /* A comma too many at the end does not make a host of the next section. */
        assert_typed("[cluster]\n  join = 127.0.0.9,\n    [log]\n    keep_entries = 5\n", "keep_entries = 5");
        assert_refused("[cluster]\njoin = ,\n", 2, "invalid join ,: expected none, or up to 16");
        /* 16 members with names as long as they may be, and one more. */
        for (int i = 0; i < 16; i++)
                (void)snprintf(text + strlen(text), sizeof(text) - strlen(text), "%s%063d.%063d.%063d.%057d.m%02d:65535", i == 0 ? "" : ", ", 1, 1, 1, 1, i);
        ck_assert_msg(load_leader(text) == 0, "%s", error);
        ck_assert_uint_eq(config.join.count, 16);
        ck_assert_uint_eq(strlen(config.join.items[15].host), 253);
        assert_prints_back(&config, CONFIG_LEADER, 0);
        assert_refused("[listen]\nallow_insecure = yes\n[cluster]\njoin = a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q\n", 4, "invalid join q: this is one address too many");
        /* 8 sockets with paths as long as they may be. */
        (void)strcpy(text, "[listen]\nclients = ");
        for (int i = 0; i < 8; i++)
                (void)snprintf(text + strlen(text), sizeof(text) - strlen(text), "%s/%0105d%d", i == 0 ? "" : ", ", 1, i);
        ck_assert_msg(load_leader(text) == 0, "%s", error);
        ck_assert_uint_eq(config.clients.count, 8);
        ck_assert_uint_eq(strlen(config.clients.items[7].host), 107);
}

TEST(hidden_characters_and_encodings_are_named)
{
        static const char utf16[] = "\xff\xfe[\0l\0o\0g\0]\0\n\0";

        write_file("leader.ini", utf16, sizeof(utf16) - 1);
        ck_assert_int_eq(config_load(directory, CONFIG_LEADER, 0, &config, error), -EINVAL);
        ck_assert_msg(strstr(error, "leader.ini:1: ") && strstr(error, "UTF-16: expected UTF-8"), "%s", error);
        assert_refused("[cluster]\nmax_voters =\xc2\xa0" "3\n", 2, "U+00A0 (no-break space): expected a plain space");
        assert_refused("[cluster]\n\xc2\xa0max_voters = 3\n", 2, "U+00A0 (no-break space): expected a plain space");
        assert_refused("[cluster]\xc2\xa0\nmax_voters = 3\n", 1, "U+00A0 (no-break space): expected a plain space");
        assert_refused("[cluster]\njoin = 127.0.0.1,\xe2\x80\x8b" "127.0.0.2\n", 2, "U+200B (zero-width space)");
        /* In a path it is a character like others. */
        assert_typed("[node]\ndirectory = /srv/a\xc2\xa0" "b\n", "directory = /srv/a\xc2\xa0" "b");
}

TEST(clients_on_other_hosts_need_allow_insecure)
{
        assert_refused("[listen]\nclients = 0.0.0.0:7401\n", 2, "allow_insecure = clients");
        assert_refused("[listen]\nallow_insecure = client\n", 2, "expected no, clients or yes");
        assert_typed("[listen]\nclients = 10.0.0.1:7401\nallow_insecure = Clients\n", "allow_insecure = clients");
        ck_assert(config.allow_insecure_clients && !config.allow_insecure);
        ck_assert_int_eq(load_leader("[listen]\nclients = 10.0.0.1:7401\nallow_insecure = yes\n"), 0);
        ck_assert(config.allow_insecure);
        ck_assert_int_eq(load_leader("[listen]\nclients = 127.1.2.3:7401, [::1]:7401\n"), 0);
}

TEST(nodes_on_other_hosts_need_no_setting)
{
        ck_assert_int_eq(load_leader("[listen]\npeers = 10.0.0.1:7402\n[cluster]\njoin = db.example:7402\n"), 0);
        ck_assert(!config.allow_insecure);
}

/* A resolver would take some of them for one host, or read octal numbers. */
TEST(texts_that_are_no_address_are_refused)
{
        static const struct {
                const char *host, *why;
        } hosts[] = {
                { "10.0.0.1;10.0.0.2", "10.0.0.1;10.0.0.2: no comma between addresses" },
                { "10.0.0.1 10.0.0.2", "no comma between addresses" },
                { "10.0.0.1, None", "invalid join None: this word is not an address" },
                { "auto", "this word is not an address" },
                { "no", "this word is not an address" },
                { "off", "this word is not an address" },
                { "010.0.0.1", "leading zeros" },
                { "192.168.001.010", "leading zeros" },
                { "10.0.0.1, 010.0.0.2", "invalid join 010.0.0.2: an IPv4 address has four numbers" },
                { "10.0.0", "four numbers" },
                { "10.0.0.256", "up to 255" },
                { "10.0.0.1.2", "four numbers" },
                { "7402", "four numbers" },
                { "0x0a.0.0.1", "" },
                { "-db", "" },
                { "db..example", "" },
                { "db|db2", "" },
                { "\"10.0.0.1", "" },
                { "fd00::1", "an IPv6 address needs brackets" },
                { "[fe80::1::2]", "" },
                { "10.0.0.1:07402", "a port is a number from 1 to 65535" },
                { "10.0.0.1:74020", "a port is a number from 1 to 65535" },
                { "[fd00::1]:0", "a port is a number from 1 to 65535" },
                { "run/dlock.sock", "a socket path begins with /" },
                { "/run/dlock.sock", "other hosts cannot reach a socket path" },
        };
        char text[256];

        for (size_t i = 0; i < ARRAY_SIZE(hosts); i++) {
                (void)snprintf(text, sizeof(text), "[listen]\nallow_insecure = yes\n[cluster]\njoin = %s\n", hosts[i].host);
                assert_refused(text, 4, hosts[i].why);
        }
        assert_refused("[peer]\nadvertise = auto\n", 2, "invalid advertise auto: this word is not an address; expected none, or a host name");
        assert_refused("[listen]\npeers = ::1\n", 2, "an IPv6 address needs brackets");
        assert_refused("[listen]\npeers = localhost:7402\n", 2, "invalid peers localhost:7402: expected a numeric address");
}

TEST(semicolon_does_not_separate_addresses)
{
        static const char *const more[] = { "127.0.0.1:7401", "127.0.0.1", "[::1]", "/run/b.sock", "" };
        char text[128];

        for (size_t i = 0; i < ARRAY_SIZE(more); i++) {
                (void)snprintf(text, sizeof(text), "[listen]\nclients = /run/a.sock;%s\n", more[i]);
                assert_refused(text, 2, "no comma between addresses");
        }
        assert_typed("[listen]\nclients = /run/a;b.sock\n", "clients = /run/a;b.sock");
}

TEST(quotes_within_a_value_are_no_quotes)
{
        assert_typed("[node]\ndirectory = /srv/\"a\"\n", "directory = /srv/\"a\"");
        assert_refused("[listen]\nclients = /run/\"a\".sock\n", 2, "without spaces, quotes");
        assert_refused("[node]\nname = \"a\n", 2, "invalid name \"a: expected");
}

TEST(host_names_and_all_numeric_addresses_are_taken)
{
        ck_assert_msg(load_leader("[listen]\nallow_insecure = yes\n[peer]\nadvertise = auto:7402\n"
                                  "[cluster]\njoin = db1, db_2.example.:1, 3com.example, node.7, xn--bcher-kva.example, 10.0.0.1, [fe80::1%eth0]:7402, [::ffff:10.0.0.9]\n") == 0,
                      "%s", error);
        ck_assert_uint_eq(config.join.count, 8);
        ck_assert_str_eq(config.join.items[6].host, "fe80::1%eth0");
}

TEST(heartbeat_is_at_most_a_third_of_the_timeout)
{
        assert_refused("[election]\ntimeout = 1s\nheartbeat = 334ms\n", 3, "heartbeat");
        ck_assert_int_eq(load_leader("[election]\ntimeout = 1s\nheartbeat = 333ms\n"), 0);
}

static int load_follower(const char *text)
{
        write_file("follower.ini", text, strlen(text));
        return config_load(directory, CONFIG_FOLLOWER, 2, &config, error);
}

TEST(witness_has_no_clients)
{
        ck_assert_int_eq(load_follower("[node]\nwitness = yes\n"), 0);
        ck_assert(config.witness);
        ck_assert_uint_eq(config.clients.count, 0);
        ck_assert_uint_eq(config.peers.port, 7402);
        assert_prints_back(&config, CONFIG_FOLLOWER, 2);
        /* As the shipped file has it. */
        ck_assert_int_eq(load_follower("[node]\nwitness = yes\n[listen]\nclients = /run/dlock/follower-%i.sock, 127.77.0.%i:7401\n"), 0);
        ck_assert_uint_eq(config.clients.count, 0);
        ck_assert_int_eq(load_follower("[listen]\nclients = none\n[node]\nwitness = yes\n"), 0);
        ck_assert_int_eq(load_follower("[node]\nwitness = yes\n[listen]\nclients = /run/x.sock\n"), -EINVAL);
        ck_assert_msg(strstr(error, "follower.ini:4: clients ") && strstr(error, "expected clients = none, or witness = no"), "%s", error);
        ck_assert_int_eq(load_follower("[node]\nwitness = maybe\n"), -EINVAL);
        assert_refused("[node]\nwitness = yes\n", 2, "unknown key witness");      /* for followers only */
}

TEST(comments_spaces_and_a_missing_last_newline_are_fine)
{
        ck_assert_msg(load_leader("; comment\n# another\n\n[node]  \nname =  x  \n[log]\nkeep_entries=7") == 0, "%s", error);
        ck_assert_str_eq(config.name, "x");
        ck_assert_uint_eq(config.keep_entries, 7);
}

TEST(printed_settings_are_read_back)
{
        ck_assert_int_eq(load_leader("[node]\nname = x\n[listen]\nclients = none\npeers = 127.9.9.9:1\n[peer]\nadvertise = localhost:5\n"
                                     "[cluster]\nbootstrap = now\njoin = localhost:1, 127.0.0.1:2\n[diagnostics]\nlevel = debug\n"), 0);
        assert_prints_back(&config, CONFIG_LEADER, 0);
        ck_assert_int_eq(config_load(directory, CONFIG_FOLLOWER, 250, &config, error), 0);
        assert_prints_back(&config, CONFIG_FOLLOWER, 250);
}

static const char *const defaults_title[] = {
        [CONFIG_LEADER] = "; leader.ini: settings of dlock-leader.service. Every key has its default value here.\n"
                          "; In names, paths and addresses, %% stands for a percent sign.\n",
        [CONFIG_FOLLOWER] = "; follower.ini: settings of every dlock-follower@N.service on this host. Every key has its default value here.\n"
                            "; In names, paths and addresses, %i stands for N and %% for a percent sign.\n"
                            "; For settings of one follower only, make a file follower-N.ini in this directory. It needs only the keys that differ.\n",
};

/* Prints every key with its default value, and its meaning as a comment. */
static void print_defaults(enum config_role role, FILE *file)
{
        const char *section = NULL;

        (void)fprintf(file, "%s; dlock.ini(5) has the accepted values.\n\n", defaults_title[role]);
        for (const struct config_key *key = config_keys; key < config_keys + config_keys_count; key++) {
                if (!key->defaults[role])
                        continue;
                if (!section || strcmp(section, key->value.section) != 0)
                        (void)fprintf(file, "%s[%s]\n", section ? "\n" : "", key->value.section);
                section = key->value.section;
                (void)fprintf(file, "; %s.\n%s = %s\n", key->meaning, key->value.name, key->defaults[role]);
        }
}

/* The shipped file is the output of print_defaults; tests run at the top of the tree. */
static void assert_shipped(enum config_role role, const char *path)
{
        _cleanup_free_ char *made = NULL, *shipped = calloc(1, 65536);
        _cleanup_fclose_ FILE *file = fopen(path, "re");
        size_t size;
        FILE *out = open_memstream(&made, &size);

        print_defaults(role, out);
        (void)fclose(out);
        ck_assert_msg(file != NULL, "%s is missing", path);
        ck_assert_uint_lt(fread(shipped, 1, 65535, file), 65535);
        ck_assert_str_eq(shipped, made);
}

TEST(shipped_files_have_every_key_at_its_default)
{
        assert_shipped(CONFIG_LEADER, "etc/leader.ini");
        assert_shipped(CONFIG_FOLLOWER, "etc/follower.ini");
}

TEST(the_manual_has_every_key_with_what_it_accepts)
{
        static char page[65536];
        _cleanup_fclose_ FILE *file = fopen("packaging/man/dlock.ini.5", "re");

        ck_assert_ptr_nonnull(file);
        ck_assert_uint_lt(fread(page, 1, sizeof(page) - 1, file), sizeof(page) - 1);
        for (size_t i = 0; i < config_keys_count; i++) {
                const struct value *value = &config_keys[i].value;
                char words[VALUE_EXPECTED_BYTES + 32], accepted[VALUE_EXPECTED_BYTES];
                const char *section, *item, *found;

                (void)snprintf(words, sizeof(words), "\n.Ss [%s]\n", value->section);
                section = strstr(page, words);
                ck_assert_msg(section, "dlock.ini(5) has no [%s]", value->section);
                (void)snprintf(words, sizeof(words), "\n.It Cm %s\n", value->name);
                item = strstr(section, words);
                ck_assert_msg(item && item < strstr(section, "\n.El"), "[%s] lacks %s", value->section, value->name);
                (void)snprintf(words, sizeof(words), "\nAccepted: %s.\n", value_describe(value, accepted));
                found = strstr(item, words);
                ck_assert_msg(found && found == strstr(item, "\nAccepted: "), "%s lacks:%s", value->name, words);
        }
}

TEST(keys_that_need_a_restart_are_named)
{
        struct config before;
        char names[256];

        ck_assert_int_eq(load_leader("[log]\nkeep_entries = 1\n"), 0);
        before = config;
        ck_assert_int_eq(load_leader("[log]\nkeep_entries = 2\n"), 0);
        ck_assert_uint_eq(config_needs_restart(&before, &config, names), 0);
        ck_assert_int_eq(load_leader("[node]\nname = other\n[listen]\npeers = 127.0.0.2:7402\n"), 0);
        ck_assert_uint_eq(config_needs_restart(&before, &config, names), 2);
        ck_assert_ptr_nonnull(strstr(names, "name"));
        ck_assert_ptr_nonnull(strstr(names, "peers"));
}

TEST(host_is_known_by_the_keys_of_its_nodes)
{
        static const char digits[] = "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef\n";
        char text[128], key[DIGEST_TEXT_BYTES] = "";
        unsigned number = 0;

        (void)snprintf(text, sizeof(text), "[node]\ndirectory = %s\n", directory);
        write_file("follower-2.ini", text, strlen(text));
        for (size_t size = 0; size < sizeof(digits) - 1; size++) {
                write_file(HOST_KEY_FILE, digits, size);
                ck_assert(!host_read_key(directory, key));
        }
        memset(text, 'a', sizeof(text));
        write_file(HOST_KEY_FILE, text, sizeof(text));
        ck_assert(!host_read_key(directory, key));
        write_file(HOST_KEY_FILE, digits, sizeof(digits) - 1);
        ck_assert(host_next_key(directory, &number, key));
        ck_assert_uint_eq(number, 2);
        ck_assert_int_eq(strncmp(key, digits, sizeof(digits) - 2), 0);
        number++;
        ck_assert(!host_next_key(directory, &number, key));
}
