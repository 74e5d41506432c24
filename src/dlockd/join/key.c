/* key.c - loads or creates the private key with which this node proves its identity to nodes on other hosts.
 *
 * The key never leaves its host, and is in no backup. */
#include <errno.h>
#include <glob.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/message.h"
#include "base/os/file.h"
#include "base/path.h"
#include "base/text.h"
#include "dlockd/daemon.h"
#include "dlockd/failure.h"

/* Writes the SHA-256 of the public key to the file HOST_KEY_FILE. Other programs read that file to identify this host.
 * A failed write is ignored, because those programs use the machine id if the file is missing. */
static void write_digest(const struct daemon *daemon)
{
        char text[DIGEST_TEXT_BYTES + 1], known[DIGEST_TEXT_BYTES];

        (void)digest_format(tls_key_digest(daemon->key), text);
        if (host_read_key(daemon->config.directory, known) && strcmp(known, text) == 0)
                return;
        text_add(text, sizeof(text), "\n");
        (void)file_replace(daemon->config.directory, HOST_KEY_FILE, text, strlen(text), 0600);
}

static bool names_key_credential(const char *drop_in)
{
        _cleanup_free_ char *text = NULL;

        if (file_read_text(drop_in, &text) < 0)
                return false;

        for (char *rest = text; rest;) {
                const char *line = strsep(&rest, "\n");

                line += strspn(line, " \t");
                if (line[0] != '#' && line[0] != ';' && strstr(line, "Credential") && strstr(line, "dlock.key"))
                        return true;
        }
        return false;
}

/* Looks for a drop-in by which the administrator gives this node its key. systemd cannot tell, because a later drop-in
 * may have emptied its list of credentials. The images of LXC have such a drop-in for all services. */
static bool find_key_drop_in(const struct config *config, char ret_path[PATH_MAX])
{
        const char *template = config->role == CONFIG_FOLLOWER ? "dlock-follower@" : "dlock-leader";
        _cleanup_(globfree) glob_t found = { 0 };
        char unit[DAEMON_UNIT_BYTES], pattern[256];

        /* Only systemd sets this variable. The drop-ins do not concern a node that a person has started. */
        if (config->is_dev || !getenv("INVOCATION_ID"))
                return false;

        (void)snprintf(pattern, sizeof(pattern), "/{etc,run}/systemd/system/{%s,%s,dlock-}.service{,.d/*.conf}",
                       daemon_unit(config, "", unit), template);
        (void)glob(pattern, GLOB_BRACE, NULL, &found);
        for (size_t i = 0; i < found.gl_pathc; i++)
                if (names_key_credential(found.gl_pathv[i])) {
                        (void)snprintf(ret_path, PATH_MAX, "%s", found.gl_pathv[i]);
                        return true;
                }
        return false;
}

/* True if the file has the key with which this node last ran, or with which it has joined just now. */
static bool has_last_key(const char *directory, const char *path)
{
        char text[DIGEST_TEXT_BYTES], known[DIGEST_TEXT_BYTES];
        struct tls_key *key;

        if (tls_key_load(path, &key) < 0)
                return false;
        (void)digest_format(tls_key_digest(key), text);
        (void)tls_key_free(key);
        return !host_read_key(directory, known) || strcmp(known, text) == 0;
}

int daemon_take_key(struct daemon *daemon)
{
        /* systemd can pass the key as a credential, which is a file that it provides for this service alone. */
        const char *credentials = getenv("CREDENTIALS_DIRECTORY");
        bool given = credentials && file_may_exist(PATH_IN(credentials, "dlock.key"));
        const char *path = given ? PATH_IN(credentials, "dlock.key") : PATH_IN(daemon->config.directory, "node.key");
        char line[ERROR_BYTES], drop_in[PATH_MAX];

        /* The key may be loaded already, because several steps of the start call this function. */
        if (daemon->key)
                return 0;
        /* With another key, the other hosts would refuse this node (ADD-ONS.md L30). */
        if (!given && find_key_drop_in(&daemon->config, drop_in) && !has_last_key(daemon->config.directory, path)) {
                (void)snprintf(line, sizeof(line),
                               "systemd has not passed the credential dlock.key of %.200s: if a later drop-in empties "
                               "LoadCredential=, as in LXC, move your setting to a drop-in named zzzz-key.conf",
                               drop_in);
                failure_say(MESSAGE_START_FAILED, line);
                return -ENOKEY;
        }

        int r = tls_key_load(path, &daemon->key);
        if (r == -ENOENT && !given)
                r = tls_key_create(path, &daemon->key);
        if (r >= 0) {
                write_digest(daemon);
                return 0;
        }
        if (r == -EBADMSG)
                (void)snprintf(line, sizeof(line),
                               "%.300s has no Ed25519 key in PEM: restore the file, or remove it to get a new key",
                               path);
        else
                (void)snprintf(line, sizeof(line), "cannot read or create %.300s: %s", path, strerror(-r));
        failure_say(MESSAGE_START_FAILED, line);
        return r;
}
