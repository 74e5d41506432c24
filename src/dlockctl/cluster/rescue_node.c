/* rescue_node.c - compares the databases of this host's nodes, and checks the address of the best one. */
#include "rescue_node.h"

#include <string.h>

#include "report/words.h"
#include "dlockctl/retype.h"

/* Returns true if the candidate's database is a better start than that of the node that was chosen so far. */
static bool is_better(const struct rescue_facts *candidate, const struct rescue_choice *choice)
{
        const struct rescue_facts *chosen = &choice->facts;

        /* Logs of different clusters cannot be compared. The chosen node stays if it has a database and is in use. */
        if (strcmp(candidate->cluster, chosen->cluster) != 0)
                return !rescue_facts_have_data(chosen) || !units_is_in_use(choice->node.number);
        if (candidate->term == chosen->term && candidate->entry == chosen->entry)
                return candidate->node_runs && !chosen->node_runs;
        return rescue_facts_are_newer(candidate, chosen);
}

/* Makes this node the chosen one if it is the best so far. */
static void consider_node(const struct rescue_request *request, const struct node_settings *node,
                          struct rescue_choice *choice)
{
        const char *output = "";
        bool is_readable = false;

        if (node->database)
                is_readable = rescue_run_recover(request, node->number, RESCUE_PRINT_FACTS, &output) == 0;

        const struct rescue_facts facts = rescue_facts_parse(is_readable ? output : "");
        const bool is_fallback = !choice->has_node && node->socket[0] != '\0';

        if (is_fallback || (is_readable && is_better(&facts, choice))) {
                choice->has_node = true;
                choice->node = *node;
                choice->facts = facts;
        }
}

struct rescue_choice rescue_choose_node(const struct rescue_request *request)
{
        struct rescue_choice choice = { .facts = rescue_facts_parse("") };

        for (unsigned number = 0; number < UNITS_NODES; number++) {
                if (!units_may_run(number))
                        continue;

                const struct node_settings node = node_read_settings(number);
                choice.exists[number] = node.database || units_is_in_use(number);
                if (choice.exists[number])
                        consider_node(request, &node, &choice);
        }
        return choice;
}

struct address rescue_choose_address(const struct rescue_request *request, const struct node_settings *node,
                                     enum rescue_loopback loopback)
{
        struct address peers = { 0 };
        char *choices = "";

        if (request->address)
                return node_read_address(request->address);

        /* A host name needs no interface, and neither does a node that advertises another address. */
        const bool is_numeric = address_parse(node->peers, NODE_PORT, &peers) && node_make_canonical(&peers);
        if (!is_numeric || node_is_advertised(node))
                return peers;
        if (address_is_local(&peers) && loopback == LOOPBACK_IS_MEANT)
                return peers;
        if (node_has_interface_at(peers.host, &choices))
                return peers;

        const char *command = request->backup ? phrase("restore %s", words_quote(request->backup)) : "recover";
        const char *hint = choices[0] != '\0' ? phrase(", with an ADDRESS such as %s", choices) : "";
        tool_die(EXIT_USAGE, "the other hosts need an address of this one: expected \"dlockctl %s%s ADDRESS\"%s",
                 command, retype_options(), hint);
}
