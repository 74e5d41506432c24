#include "config/config.h"

#include <assert.h>
#include <string.h>

#include "base/text.h"
#include "config/keys.h"
#include "config/settings.h"

int config_load(const char *directory, enum config_role role, unsigned instance, struct config *ret_config, char error[512])
{
        struct config_settings settings;

        return config_settings_load(directory, role, instance, false, &settings, ret_config, error);
}

static_assert(CONFIG_JOIN_MAX * (LIMIT_ADDRESS_BYTES + 2) + 32 <= READER_TEXT_BYTES_MAX, "the longest list that is printed can be read back");

void config_print(const struct config *config, FILE *file)
{
        char text[CONFIG_VALUE_BYTES];
        const char *section = NULL;

        for (size_t i = 0; i < config_keys_count; i++) {
                const struct config_key *key = &config_keys[i];

                if (!key->defaults[config->role])
                        continue;
                if (!section || strcmp(section, key->value.section) != 0)
                        (void)fprintf(file, "%s[%s]\n", section ? "\n" : "", key->value.section);
                section = key->value.section;
                config_key_format(key, config, text);
                (void)fprintf(file, "%s = %s\n", key->value.name, text);
        }
}

size_t config_needs_restart(const struct config *running, const struct config *loaded, char names[256])
{
        char before[CONFIG_VALUE_BYTES], after[CONFIG_VALUE_BYTES];
        size_t count = 0;

        names[0] = '\0';
        for (size_t i = 0; i < config_keys_count; i++) {
                const struct config_key *key = &config_keys[i];

                if (!key->needs_restart)
                        continue;
                config_key_format(key, running, before);
                config_key_format(key, loaded, after);
                if (strcmp(before, after) == 0)
                        continue;
                text_add(names, 256, "%s%s", count == 0 ? "" : ", ", key->value.name);
                count++;
        }
        return count;
}
