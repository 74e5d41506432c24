/* key.c - loads or creates the private key with which this node proves its identity to nodes on other hosts.
 *
 * The key never leaves its host, and is in no backup. */
#include <errno.h>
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

int daemon_take_key(struct daemon *daemon)
{
        /* systemd can pass the key as a credential, which is a file that it provides for this service alone. */
        const char *credentials = getenv("CREDENTIALS_DIRECTORY");
        bool given = credentials && access(PATH_IN(credentials, "dlock.key"), F_OK) == 0;
        const char *path = given ? PATH_IN(credentials, "dlock.key") : PATH_IN(daemon->config.directory, "node.key");
        char line[ERROR_BYTES];

        /* The key may be loaded already, because several steps of the start call this function. */
        if (daemon->key)
                return 0;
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
