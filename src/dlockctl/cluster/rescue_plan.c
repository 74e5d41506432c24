/* rescue_plan.c - plans "dlockctl recover" and "dlockctl restore", and shows the plan. Begin with rescue_make_plan().
 *
 * It chooses the node that begins the new cluster, and refuses if the old cluster still works. "dlockd --facts"
 * describes that node's database (rescue->own) and the source of the new cluster (rescue->facts). The source is the
 * backup, or in a recovery the same database.
 *
 * The fact "needed" is false if a node can work by itself: it is the only voter, and its data is sound. An earlier
 * attempt of the same command leaves such a node, which is then kept (is_made). */
#include <inttypes.h>
#include <string.h>

#include "base/os/clock.h"
#include "join.h"
#include "report/words.h"
#include "rescue.h"

#define HOUR_MS 3600000

static uint64_t read_number(const char *text, const char *name)
{
        uint64_t number;

        return parse_u64(fields_get(text, name), &number) ? number : 0;
}

/* The key of a line is the name of its field, so a misspelt key does not compile. */
#define TEXT(key) .key = fields_get(output, #key)
#define NUMBER(key) .key = read_number(output, #key)

static struct rescue_facts read_facts(const char *output)
{
        /* clang-format off */
        return (struct rescue_facts){
                TEXT(cluster), TEXT(name), TEXT(runs), TEXT(works), TEXT(succeeded), TEXT(newer), TEXT(silent),
                NUMBER(term), NUMBER(entry), NUMBER(wall_ms), NUMBER(locks), NUMBER(tokens_above),
                NUMBER(grants_after_ms), NUMBER(members), NUMBER(guests_and_witnesses), NUMBER(node_runs),
                NUMBER(needed), NUMBER(damaged), NUMBER(unchecked), NUMBER(waits), NUMBER(was_rescued),
                NUMBER(enough_voters), NUMBER(has_trusted_key),
        };
        /* clang-format on */
}

const char *rescue_name_backup(const struct rescue *rescue)
{
        return phrase("%s/%" PRIu64, rescue->facts.cluster, rescue->facts.entry);
}

int rescue_run_dlockd(const struct rescue *rescue, unsigned number, const char *backup, const char *task,
                      const char **ret_output)
{
        const struct rescue_options *options = rescue->tool->options;
        const char *words[5] = { backup ? phrase("--restore=%s", backup) : "--recover", task };
        size_t count = 2;

        if (options->grants_after_ms >= 0)
                words[count++] = phrase("--grants-after=%" PRId64 "ms", options->grants_after_ms);
        if (backup && rescue->tokens_above > 0)
                words[count] = phrase("--tokens-above=%" PRIu64, rescue->tokens_above);
        return node_run_dlockd(words, number, ret_output);
}

/* --- the node --- */

static bool is_newer(const struct rescue_facts *facts, const struct rescue_facts *other)
{
        return facts->term == other->term ? facts->entry > other->entry : facts->term > other->term;
}

/* If the nodes are in different clusters, one that is in use wins. If their databases are equal, a running one wins. */
static bool is_better(const struct rescue_facts *facts, const struct rescue *rescue)
{
        const struct rescue_facts *own = &rescue->own;

        if (strcmp(facts->cluster, own->cluster) != 0)
                return !*own->cluster || !units_is_in_use(rescue->node.number);
        return is_newer(facts, own) || (!is_newer(own, facts) && facts->node_runs && !own->node_runs);
}

/* Chooses the node with the best database. If none can be read, it chooses the first node that this host has had,
 * because rules refer to its name. rescue->node.peers is NULL until a node is chosen. */
static void choose_node_and_others_to_end(struct rescue *rescue)
{
        for (struct node_settings node = { 0 }; node_next(&node);) {
                const char *output;
                bool is_read = node.database && rescue_run_dlockd(rescue, node.number, NULL, "--facts", &output) == 0;
                const struct rescue_facts facts = read_facts(is_read ? output : "");

                rescue->ends[node.number] = node.database || units_is_in_use(node.number);
                if (is_read && is_better(&facts, rescue)) {
                        rescue->node = node;
                        rescue->own = facts;
                } else if (!rescue->node.peers && rescue->ends[node.number] && *node.socket) {
                        rescue->node = node;
                }
        }
}

/* Without ADDRESS, the node keeps the address in its settings. The command ends if that is an IP address at which
 * others cannot reach this host, unless the node advertises another one. Loopback is accepted only if the host had a
 * node. On a new host it is merely the default. */
static void choose_address(struct rescue *rescue, bool had_node)
{
        struct address *peers = &rescue->peers;
        const char *command = rescue->backup ? phrase("restore %s", words_quote(rescue->backup)) : "recover";
        char *choices = "";

        if (rescue->address) {
                *peers = node_read_address(rescue->address);
                return;
        }
        if (!address_parse(rescue->node.peers, NODE_PORT, peers) || !node_make_canonical(peers) ||
            node_is_advertised(&rescue->node) || (had_node && address_is_local(peers)) ||
            node_is_reachable_at(peers->host, &choices))
                return;
        tool_die(EXIT_USAGE, "the other hosts need an address of this one: expected \"dlockctl %s ADDRESS\"%s%s",
                 command, *choices ? ", with an ADDRESS such as " : "", choices);
}

/* --- the source --- */

static void plan_recovery(struct rescue *rescue)
{
        if (!*rescue->own.cluster)
                tool_die(EXIT_USAGE,
                         "this host has no database to recover from: run this command on a surviving host, "
                         "or \"dlockctl restore FILE\" with a backup");
        rescue->facts = rescue->own;
        rescue->is_made = !rescue->facts.needed && rescue->facts.was_rescued && rescue->facts.members == 1;
}

/* B3: the new tokens must be above all that this host knows of: the last entry of its database, and the token that an
 * earlier restore has written to RESCUE_NOTE. Returns false if the host never had a node. */
static bool plan_restore(struct rescue *rescue)
{
        const struct rescue_options *options = rescue->tool->options;
        const char *note = node_read_file(RESCUE_NOTE), *output;
        uint64_t noted = read_number(note, "tokens_above"), entry = rescue->own.entry;
        bool had_node = rescue->node.peers || *note;

        if (!rescue->node.peers)
                rescue->node = node_read_settings((unsigned)read_number(note, "number"));
        rescue->tokens_above = MAX(noted, entry);
        rescue->tokens_above = MAX(rescue->tokens_above, options->tokens_above);
        node_require_success(rescue_run_dlockd(rescue, rescue->node.number, rescue->backup, "--facts", &output));
        rescue->facts = read_facts(output);
        rescue->is_made = strcmp(fields_get(note, "backup"), rescue_name_backup(rescue)) == 0 && entry >= noted &&
                          entry >= options->tokens_above && !rescue->own.needed && rescue->own.members == 1;
        return had_node;
}

/* --- refusals --- */

static bool has_working_cluster(const struct tool *tool)
{
        _cleanup_dlock_ struct dlock *dlock = NULL;

        tool_require(tool_new_handle(tool, tool->servers, &dlock));
        return join_has_caught_up(dlock);
}

/* B1: a rescue must not make a second cluster beside one that works. */
static void refuse_living_cluster(const struct rescue_facts *facts)
{
        if (*facts->works)
                tool_die(EXIT_USAGE,
                         "a majority of the cluster still works, with %s: to give this host a new node, run "
                         "\"dlockctl invite\" there; to give it up, first run \"" UNITS_STOP_ALL "\" on all hosts",
                         facts->works);
        if (*facts->succeeded)
                tool_die(EXIT_USAGE,
                         "%s is in a new cluster already: run \"dlockctl invite\" there, and the printed command here",
                         facts->succeeded);
}

static void refuse_needless_rescue(const struct rescue *rescue)
{
        const struct rescue_facts *own = &rescue->own;
        /* The only voter always has a majority, also if it is damaged or has repeated tokens. */
        bool is_alone_and_unsound = own->members == 1 && own->needed;

        refuse_living_cluster(&rescue->facts);
        refuse_living_cluster(own);
        if (!is_alone_and_unsound && has_working_cluster(rescue->tool))
                tool_die(EXIT_USAGE,
                         "a majority of this host's cluster still works: \"dlockctl invite\" adds hosts to it; "
                         "to give it up, first run \"" UNITS_STOP_ALL "\" on all hosts");
        if (rescue->backup || own->node_runs)
                return;
        /* The node is stopped. A start is enough if it works by itself, or forms a majority with those that run. */
        if (!own->needed || (*own->runs && own->enough_voters && !own->damaged))
                tool_die(EXIT_USAGE,
                         "the cluster has a majority with the node of this host: run \"systemctl start %s\"",
                         units_of(rescue->node.number).service);
}

void rescue_make_plan(struct rescue *rescue)
{
        const struct rescue_options *options = rescue->tool->options;
        bool had_node = true;

        *rescue = (struct rescue){ rescue->tool, rescue->backup, rescue->address, .own = read_facts("") };
        choose_node_and_others_to_end(rescue);
        if (rescue->backup)
                had_node = plan_restore(rescue);
        else
                plan_recovery(rescue);
        rescue->ends[rescue->node.number] = false;
        if (!*rescue->node.socket)
                tool_die(EXIT_USAGE, "%s: expected the path of a socket at the start of clients",
                         units_settings_file(rescue->node.number));
        if (!rescue->is_made)
                refuse_needless_rescue(rescue);
        rescue->changes_wait = rescue->is_made && options->grants_after_ms >= 0 && rescue->own.waits;
        choose_address(rescue, had_node);
}

/* --- what is shown --- */

static void show_source(const struct rescue *rescue)
{
        const struct rescue_facts *facts = &rescue->facts;
        uint64_t wall_ms = facts->wall_ms, now_ms = clock_wall_ms();

        tool_say("This makes a new cluster on this host, from %s.",
                 rescue->backup ? phrase("the backup %s", rescue->backup) : phrase("its node %s", facts->name));
        tool_say("It keeps the rules, the jobs and the held locks (%" PRIu64 "), up to entry %" PRIu64 "%s.",
                 facts->locks, facts->entry,
                 wall_ms ? phrase(" of %s, %s ago", words_time(wall_ms), words_duration(now_ms - MIN(now_ms, wall_ms)))
                         : "");
        tool_say("Later changes are lost. So a job may run again, and a lock in use may be granted again.");
        if (facts->damaged)
                tool_say("The data is damaged, so a lock may be missing or wrong. Prefer another node or backup.");
        if (facts->unchecked)
                tool_say("The backup has no checksum that can be compared, so damage may go unnoticed.");
        if (rescue->backup && rescue->tokens_above == 0 && now_ms < wall_ms)
                tool_say(
                        "This host's clock is behind the backup, so the tokens of an earlier restore may repeat. "
                        "Set the clock, or add --tokens-above.");
}

/* NULL: no node is known to have more than the source. */
static const char *find_newer(const struct rescue *rescue)
{
        if (*rescue->facts.newer)
                return rescue->facts.newer;
        if (strcmp(rescue->facts.cluster, rescue->own.cluster) == 0 && is_newer(&rescue->own, &rescue->facts))
                return phrase("%s on %s", rescue->own.name, host_own_name());
        return NULL;
}

bool rescue_moves_node(const struct rescue *rescue)
{
        return rescue->address && strcmp(node_format_address(&rescue->peers), rescue->node.peers) != 0;
}

/* B5: an old node ends by itself when it learns of the new cluster. But it believes that only from a trusted member,
 * which proves its key at the address that the old node knows. */
static void show_silent_hosts(const struct rescue *rescue)
{
        if (!*rescue->facts.silent)
                return;
        tool_say("No answer came from %s.", rescue->facts.silent);
        if (rescue->facts.has_trusted_key && !rescue_moves_node(rescue))
                tool_say(
                        "If such a host still runs or comes back, its node ends as soon as it reaches this host. "
                        "Its services then stop until it joins the new cluster.");
        else
                tool_say(
                        "If such hosts still run or come back, they can go on as a second cluster until they join. "
                        "Both clusters list that as a problem.");
}

static void show_new_cluster(const struct rescue *rescue)
{
        const char *newer = find_newer(rescue);

        show_source(rescue);
        if (newer)
                tool_say("%s has newer data. To lose less, run \"dlockctl recover\" there instead.", newer);
        else if (*rescue->facts.runs)
                tool_say("%s still runs, without a majority.", rescue->facts.runs);
        show_silent_hosts(rescue);
        if (!rescue->backup && rescue->facts.members > 1)
                tool_say(
                        "Recover only one host. Two recovered hosts can both grant locks, "
                        "unless they meet while grants wait.");
        if (rescue->node.database)
                tool_say("The present database of %s is kept under another name.",
                         units_of(rescue->node.number).service);
        else
                tool_say("Rules that name the node of %s then admit the users of this host.",
                         units_of(rescue->node.number).service);
}

/* The lock-delay adds some seconds to a lease of whole hours. */
static const char *format_wait(uint64_t ms)
{
        return ms >= HOUR_MS && ms % HOUR_MS < 60000 ? phrase("%" PRIu64 " h", ms / HOUR_MS) : words_duration(ms);
}

static void show_wait(const struct rescue *rescue)
{
        const struct rescue_options *options = rescue->tool->options;
        uint64_t wait_ms = rescue->facts.grants_after_ms;
        const char *time = format_wait(wait_ms);

        if (wait_ms == 0)
                tool_say("Grants do not wait.");
        else if (options->grants_after_ms >= 0)
                tool_say("Grants wait for %s, as --grants-after says.", time);
        else
                tool_say("Grants wait for %s, until all earlier leases have expired. --grants-after changes that.",
                         time);
}

void rescue_show_plan(const struct rescue *rescue)
{
        const struct rescue_facts *facts = &rescue->facts;

        if (rescue->tool->json) {
                tool_put_json(JSON_OBJECT(JSON_STRING("unit", units_of(rescue->node.number).service),
                                          JSON_BOOL("repeated", rescue->is_made), JSON_NUMBER("index", facts->entry),
                                          JSON_NUMBER("locks", facts->locks), JSON_BOOL("damaged", facts->damaged),
                                          JSON_TEXT("newer", find_newer(rescue)), JSON_TEXT("silent", facts->silent),
                                          JSON_NUMBER("grants_after_ms", facts->grants_after_ms)));
                return;
        }
        if (rescue->is_made)
                tool_say("This host has its new cluster already. This starts it if necessary, and makes a new code.");
        else
                show_new_cluster(rescue);
        if (!rescue->is_made || rescue->changes_wait)
                show_wait(rescue);
        for (unsigned number = 0; number < UNITS_NODES; number++)
                if (rescue->ends[number])
                        tool_say("This disables %s, and renames its state directory.", units_of(number).service);
}
