/* key.c - loads or creates the private key with which this node proves its identity to nodes on other hosts.
 *
 * The key never leaves its host, and is in no backup. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/message.h"
#include "base/os/file.h"
#include "base/text.h"
#include "config/settings.h"
#include "dlockd/daemon.h"
#include "dlockd/failure.h"

/* systemd can pass the key as a credential, which is a file that systemd provides for this service alone. Returns true
 * if there is such a file, and writes its name into "path". */
static bool find_credential(char path[CONFIG_PATH_BYTES])
{
        const char *directory = getenv("CREDENTIALS_DIRECTORY");

        if (!directory)
                return false;
        (void)snprintf(path, CONFIG_PATH_BYTES, "%s/dlock.key", directory);
        return access(path, F_OK) == 0;
}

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

int daemon_take_key(struct daemon *daemon)
{
        char path[CONFIG_PATH_BYTES], line[512];
        bool given = find_credential(path);
        int r;

        /* The key may be loaded already, because several steps of the start call this function. */
        if (daemon->key)
                return 0;
        if (!given)
                (void)snprintf(path, sizeof(path), "%.4000s/node.key", daemon->config.directory);
        r = tls_key_load(path, &daemon->key);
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
