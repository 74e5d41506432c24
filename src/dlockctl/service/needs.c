#include "needs.h"

#include <string.h>

#include "dlockctl/needs.h"
#include "report/service_words.h"
#include "report/words.h"

static struct needs_list read_list(const struct tool *tool, const struct setup *setup)
{
        struct needs_list list;

        if (!needs_ask(tool->dlock, setup->lock, NEEDS_CONSISTENT, /* timeout_ms= */ 0, &list))
                tool_die(EXIT_UNKNOWN, "cannot read what %s uses: no node with a majority answers", setup->name);
        return list;
}

/* --- dlockctl service needs --- */

static void forget_unit(const struct tool *tool, const struct setup *setup, const struct needs_list *list,
                        const char *unit)
{
        struct needs_record record = needs_make_record(NEEDS_OF_WORK);
        struct dlock_answer answer;

        if (!needs_has_name(list->names, unit))
                tool_die(EXIT_NO, "%s is not listed for %s: \"dlockctl service needs %s\" shows the list", unit,
                         setup->name, words_quote(setup->name));
        (void)strcpy(record.host, list->names_host);
        (void)strcpy(record.names, list->names);
        needs_remove_name(record.names, unit);

        const struct dlock_request request = needs_request_store(setup->lock, /* token= */ 0, &record, 0);

        tool_require(tool_request(tool, &request, &answer));
}

static void print_json(const struct setup *setup, const struct needs_list *list)
{
        struct json_object *units = json_object_new_array();
        char unit[LIMIT_UNIT_BYTES + 1];

        for (const char *rest = list->names; needs_take_name(&rest, unit);)
                (void)json_object_array_add(units, json_object_new_string(unit));
        tool_put_json(JSON_OBJECT(JSON_STRING("service", setup->name), { "units", units },
                                  JSON_TEXT("listed_by", list->names_host)));
}

static void print_text(const struct setup *setup, const struct needs_list *list)
{
        char unit[LIMIT_UNIT_BYTES + 1];

        if (!list->is_kept) {
                tool_say("The cluster lists nothing until all hosts are upgraded.");
        } else if (list->names[0] == '\0') {
                tool_say("No unit is listed for %s, so no host is kept from taking it.", setup->name);
        } else {
                tool_say("%s has used these units on %s. A host that lacks one does not take it:", setup->name,
                         list->names_host);
                for (const char *rest = list->names; needs_take_name(&rest, unit);)
                        tool_say("  %s", unit);
        }
}

void service_needs(struct tool *tool, char **operands)
{
        const struct service_options *options = tool->options;
        const struct setup setup = setup_find(*operands);
        _cleanup_view_ struct view view = { 0 };

        if (options->forget && geteuid() != 0)
                tool_die(EXIT_USAGE, "only root can change what a service needs");
        tool_require(tool_open(tool));

        struct needs_list list = read_list(tool, &setup);

        /* A mistyped name must not look like a service that needs nothing. */
        if (list.names[0] == '\0')
                (void)view_open_known(tool, &setup, &view);
        if (options->forget) {
                forget_unit(tool, &setup, &list, options->forget);
                list = read_list(tool, &setup);
        }
        if (tool->json) {
                print_json(&setup, &list);
                return;
        }
        if (options->forget)
                tool_say(
                        "%s is forgotten. A holder that has it lists it again. On each host that used to have it, also "
                        "run: dlockctl service add --again %s",
                        options->forget, words_quote(setup.name));
        print_text(&setup, &list);
}

/* --- for add and remove --- */

void service_refuse_lack(const struct tool *tool, const struct setup *setup, struct systemd *systemd,
                         const struct group *group)
{
        const struct needs_list list = read_list(tool, setup);
        char own[LIMIT_NEEDS_NAMES_BYTES + 1] = "", lack[LIMIT_UNIT_BYTES + 1];

        FOREACH_LINE(unit, group_list_own(systemd, group))
                (void)needs_add_name(own, unit);
        if (systemd->error)
                tool_die(EXIT_USAGE, "cannot find the units of %s: systemd does not answer: %s", setup->name,
                         strerror(-systemd->error));
        if (needs_find_lack(list.names, own, lack))
                tool_die(EXIT_NO,
                         "this host lacks %s, which %s uses on %s. %s. If no host needs it any more, run \"%s\"", lack,
                         setup->name, list.names_host, service_advise_repair(lack),
                         service_advise_override(setup->name, lack));
}

void service_end_needs(const struct tool *tool, const struct setup *setup)
{
        const struct needs_record nothing = needs_make_record(NEEDS_OF_WORK);
        struct needs_list list;

        if (needs_ask(tool->dlock, setup->lock, NEEDS_OF_THIS_NODE, /* timeout_ms= */ 0, &list) &&
            list.names[0] != '\0')
                (void)needs_store(tool->dlock, setup->lock, &nothing, /* timeout_ms= */ 0);
}
