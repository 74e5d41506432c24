#include "added_options.h"

#include <string.h>
#include <unistd.h>

#include "check_file.h"

/* Returns the rest of the first line that begins like this, or NULL. The first line of a drop-in is a comment. */
static const char *find_line(const char *drop_in, const char *start)
{
        const char *line = strstr(drop_in, phrase("\n%s", start));

        if (!line)
                return nullptr;

        const char *rest = line + 1 + strlen(start);
        return phrase("%.*s", (int)strcspn(rest, "\n"), rest);
}

/* The line is such as: Environment="ADDRESS=192.0.2.7 192.0.2.8" */
static void read_addresses(const struct setup *setup, struct added_options *options)
{
        const char *value = find_line(drop_in_read(setup->units[PART_ADDRESS]), "Environment=\"ADDRESS=") ?: "";
        char *rest = phrase("%.*s", (int)strcspn(value, "\""), value);

        while (rest && rest[0] != '\0' && options->address_count < SERVICE_ADDRESSES_MAX)
                options->addresses[options->address_count++] = strsep(&rest, " ");
}

bool added_options_read(const char *service, struct added_options *ret_options)
{
        struct setup setup;

        if (!setup_derive_names(&setup, service) || !drop_in_exists(setup.units[PART_HOLD]))
                return false;

        const char *supervisor = drop_in_read(setup.units[PART_CHECK]);
        const char *grace = find_line(supervisor, "Environment=ASSURED_GRACE="); /* such as "90000ms" */
        struct added_options options = {
                .has_check = check_file_is_set_in(&setup, supervisor),
                .check_standbys = find_line(supervisor, "Environment=CHECK_STANDBYS=yes") != nullptr,
                .prefer = find_line(supervisor, "Environment=PREFER=yes") != nullptr,
                .grace_ms = grace ? (uint32_t)strtoul(grace, nullptr, 10) : 0,
                .ttl_ms = drop_in_read_ttl(setup.units[PART_HOLD]),
        };

        if (options.has_check && geteuid() == 0)
                options.check = check_file_read_command(&setup);
        read_addresses(&setup, &options);

        *ret_options = options;
        return true;
}

const char *added_options_format(const struct added_options *options, const char *quote(const char *word))
{
        char *text = "";

        for (size_t i = 0; i < options->address_count; i++)
                phrase_add(&text, " --address %s", quote(options->addresses[i]));
        if (options->has_check)
                phrase_add(&text, " --check %s", options->check ? quote(options->check) : "(only root can see it)");
        if (options->check_standbys)
                phrase_add(&text, " --check-standbys");
        if (options->grace_ms != 0)
                phrase_add(&text, " --grace %s", times_write_ttl(options->grace_ms));
        if (options->ttl_ms != TIMES_SERVICE_TTL_MS)
                phrase_add(&text, " --ttl %s", times_write_ttl(options->ttl_ms));
        if (options->prefer)
                phrase_add(&text, " --prefer");

        return text;
}

struct json_object *added_options_json(const struct added_options *options)
{
        struct json_object *addresses = json_object_new_array();

        for (size_t i = 0; i < options->address_count; i++)
                (void)json_object_array_add(addresses, json_object_new_string(options->addresses[i]));

        return JSON_OBJECT(JSON_TEXT("check", options->check), JSON_BOOL("has_check", options->has_check),
                           JSON_BOOL("check_standbys", options->check_standbys),
                           { "grace_ms", options->grace_ms != 0 ? json_object_new_uint64(options->grace_ms) : nullptr },
                           { "addresses", addresses }, JSON_NUMBER("ttl_ms", options->ttl_ms),
                           JSON_BOOL("prefer", options->prefer));
}
