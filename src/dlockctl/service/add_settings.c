/* add_settings.c - turns the options of "service add" into variables of systemd units. */
#include "add_settings.h"

#include <inttypes.h>
#include <string.h>

#include "check_file.h"

#define SETTINGS_HEAD SERVICE_HEAD "[Service]\n"
#define GRACE_SETTING "Environment=ASSURED_GRACE="
#define PREFER_LINE "Environment=PREFER=yes\n"

const char *add_compose_hold(uint32_t ttl_ms)
{
        /* This keeps the service loaded while it is stopped, so that the hold and the supervisor find the group. */
        return phrase("%s[Unit]\nPropagatesStopTo=%%i.service\n", drop_in_of_hold(ttl_ms));
}

/* Returns the supervisor's drop-in with this grace. With --again, it may have another one already. */
static char *put_grace(const struct setup *setup, const char *text, uint32_t grace_ms)
{
        const char *old_line = strstr(text, "\n" GRACE_SETTING);
        const char *line = phrase(GRACE_SETTING "%" PRIu32 "ms", grace_ms);

        if (!check_file_is_set_in(setup, text))
                tool_die(EXIT_USAGE, "--grace needs a --check: without one, dlock sets no limit on a start");
        if (strstr(text, "\nEnvironment=CHECK_STANDBYS=yes\n"))
                tool_die(EXIT_USAGE, "contradictory options: the check of --check-standbys has no --grace");
        if (!old_line)
                return phrase("%s%s\n", text, line);
        return phrase("%.*s\n%s%s", (int)(old_line - text), text, line, strchrnul(old_line + 1, '\n'));
}

const char *add_compose_supervisor(const struct service_options *options, const struct setup *setup)
{
        char *text = "";

        if (options->again)
                text = drop_in_read(setup->units[PART_CHECK]);
        else if (options->check && options->check[0] != '\0')
                text = phrase(SETTINGS_HEAD "%s", check_file_compose_line(check_file_path(setup)));

        if (options->check_standbys)
                phrase_add(&text, "Environment=CHECK_STANDBYS=yes\n");
        if (options->grace_ms != 0)
                text = put_grace(setup, text, options->grace_ms);
        /* With --again, the existing drop-in may have this line already. */
        if (options->prefer && !strstr(text, "\n" PREFER_LINE)) {
                if (text[0] == '\0')
                        phrase_add(&text, SETTINGS_HEAD);
                phrase_add(&text, PREFER_LINE);
        }
        return text;
}

uint64_t add_find_preferred_grace_ms(const char *supervisor_text)
{
        const char *line = strstr(supervisor_text, "\n" GRACE_SETTING);

        if (!line || !strstr(supervisor_text, "\n" PREFER_LINE))
                return 0;
        return strtoull(line + strlen("\n" GRACE_SETTING), NULL, 10);
}

const char *add_compose_addresses(const struct service_options *options, const struct setup *setup)
{
        char *addresses = "";

        if (options->again)
                return drop_in_read(setup->units[PART_ADDRESS]);

        for (size_t i = 0; i < options->address_count; i++)
                phrase_join(&addresses, " ", options->addresses[i]);
        if (addresses[0] == '\0')
                return "";
        return phrase(SETTINGS_HEAD "Environment=\"ADDRESS=%s\"\n", addresses);
}
