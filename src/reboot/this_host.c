#include "this_host.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <systemd/sd-id128.h>
#include <unistd.h>

#include "config/host.h"
#include "format/client_id.h"

#define CONFIG_DIRECTORY "/etc/dlock"
/* The machine id is confidential, so systemd hashes it with this random constant. */
#define APPLICATION SD_ID128_MAKE(fd, 24, 96, 06, ed, bd, 47, 8c, 87, 66, 37, 37, aa, 1f, 10, 1f)

int this_host_read_machine_id(struct this_host *self, char error[SETTINGS_ERROR_BYTES])
{
        char digits[SD_ID128_STRING_MAX];
        sd_id128_t id;
        int r = sd_id128_get_machine_app_specific(APPLICATION, &id);

        if (r < 0) {
                (void)snprintf(error, SETTINGS_ERROR_BYTES, "this host has no machine id: %s", strerror(-r));
                return r;
        }
        client_id_of_reboot(REBOOT_BY_MACHINE, sd_id128_to_string(id, digits), self->machine_client);
        return 0;
}

void this_host_read_name_and_keys(struct this_host *self)
{
        char key[DIGEST_TEXT_BYTES];

        (void)gethostname(self->name, sizeof(self->name));
        (void)unsetenv("STATE_DIRECTORY"); /* the nodes' settings must not use this service's directory */
        self->key_count = 0;
        for (unsigned number = 0; self->key_count < KEYS_MAX && host_next_key(CONFIG_DIRECTORY, &number, key); number++)
                client_id_of_reboot(REBOOT_BY_KEY, key, self->key_clients[self->key_count++]);
}

/* A client id with the key of a node on this host is proof enough. The machine id is not, because cloned hosts share
 * it. So with that id, the stored token or the host name must match too. */
bool this_host_owns(const struct this_host *self, const struct dlock_row *row)
{
        for (size_t i = 0; i < self->key_count; i++)
                if (strcmp(row->owner, self->key_clients[i]) == 0)
                        return true;
        return strcmp(row->owner, self->machine_client) == 0 &&
               (row->token == self->record.token || !*row->host || strcmp(row->host, self->name) == 0);
}
