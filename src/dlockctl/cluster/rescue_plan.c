/* rescue_plan.c - plans "dlockctl recover" and "dlockctl restore", and shows the plan. Begin with rescue_make_plan().
 *
 * Both commands are a "rescue": they make a new cluster from old data. That cluster grants no lock until the old
 * leases have expired, which is called the "wait".
 *
 * The plan chooses the node that begins the new cluster, and refuses if the old cluster still works. "dlockd --facts"
 * describes that node's database (rescue->local) and the source of the new cluster (rescue->source). The source is the
 * backup, or in a recovery the same database.
 *
 * The command may be repeated. If an earlier attempt has made the new cluster, it is kept (is_repeated).
 * To make that possible for a restore, rescue.c writes a "note" before it replaces the database. That file names the
 * backup, the number of the chosen node, and the token above which the new cluster begins. */
#include <inttypes.h>
#include <string.h>

#include "base/os/clock.h"
#include "report/words.h"
#include "rescue.h"

#define HOUR_MS 3600000

static uint64_t read_number(const char *text, const char *name)
{
        uint64_t number;

        return parse_u64(fields_get(text, name), &number) ? number : 0;
}

/* Most lines have the name of their field. */
#define TEXT(key) .key = fields_get(output, #key)
#define NUMBER(key) .key = read_number(output, #key)

static struct rescue_facts read_facts(const char *output)
{
        /* clang-format off */
        return (struct rescue_facts){
                .running_member = fields_get(output, "runs"), .member_with_majority = fields_get(output, "works"),
                .member_in_new_cluster = fields_get(output, "succeeded"), .newer_member = fields_get(output, "newer"),
                .needs_rescue = read_number(output, "needed"), .grants_wait = read_number(output, "waits"),
                TEXT(cluster), TEXT(name), TEXT(silent), NUMBER(term), NUMBER(entry), NUMBER(wall_ms), NUMBER(locks),
                NUMBER(tokens_above), NUMBER(grants_after_ms), NUMBER(members), NUMBER(guests_and_witnesses),
                NUMBER(node_runs), NUMBER(damaged), NUMBER(unchecked), NUMBER(was_rescued), NUMBER(enough_voters),
                NUMBER(has_trusted_key),
        };
        /* clang-format on */
}

const char *rescue_name_backup(const struct rescue *rescue)
{
        return phrase("%s/%" PRIu64, rescue->source.cluster, rescue->source.entry);
}

int rescue_run_dlockd(const struct rescue *rescue, unsigned number, const char *backup, const char *task,
                      const char **ret_output)
{
        const char *words[5] = { backup ? phrase("--restore=%s", backup) : "--recover", task };
        size_t count = 2;

        if (rescue->options->grants_after_ms >= 0)
                words[count++] = phrase("--grants-after=%" PRId64 "ms", rescue->options->grants_after_ms);
        if (backup && rescue->token_floor > 0)
                words[count] = phrase("--tokens-above=%" PRIu64, rescue->token_floor);
        return node_run_dlockd(words, number, ret_output);
}

/* --- the node --- */

static bool is_newer(const struct rescue_facts *facts, const struct rescue_facts *other)
{
        return facts->term == other->term ? facts->entry > other->entry : facts->term > other->term;
}

/* Returns true if the candidate's database is a better start than that of the node that was chosen so far. */
static bool is_better_than_chosen(const struct rescue_facts *candidate, const struct rescue *rescue)
{
        const struct rescue_facts *chosen = &rescue->local;

        /* Logs of different clusters cannot be compared. The chosen node stays if it has a database and is in use. */
        if (strcmp(candidate->cluster, chosen->cluster) != 0)
                return !*chosen->cluster || !units_is_in_use(rescue->node.number);
        if (candidate->term == chosen->term && candidate->entry == chosen->entry)
                return candidate->node_runs && !chosen->node_runs;
        return is_newer(candidate, chosen);
}

/* The node with the best database wins. If no database can be read, the first node that serves clients is chosen,
 * because rules may refer to its name. Its facts are empty. */
static void choose_node_if_better(struct rescue *rescue, const struct node_settings *node)
{
        const char *output;
        bool is_read = node->database && rescue_run_dlockd(rescue, node->number, NULL, "--facts", &output) == 0;
        const struct rescue_facts facts = read_facts(is_read ? output : "");
        const bool is_fallback = !rescue->has_chosen_node && *node->socket;

        if (is_fallback || (is_read && is_better_than_chosen(&facts, rescue))) {
                rescue->node = *node;
                rescue->local = facts;
                rescue->has_chosen_node = true;
        }
}

/* Returns the address in the node's settings. The other hosts will dial it, so the command ends if no interface has it.
 * Three kinds of address need no interface: a host name, that of a node which advertises another one, and loopback
 * where a node has used it before. On a new host, loopback is merely the default. */
static struct address require_configured_address(const struct rescue *rescue)
{
        const char *command = rescue->backup ? phrase("restore %s", words_quote(rescue->backup)) : "recover";
        struct address peers = { 0 };
        const bool is_numeric = address_parse(rescue->node.peers, NODE_PORT, &peers) && node_make_canonical(&peers);
        const bool stays_on_loopback = !rescue->is_new_host && address_is_local(&peers);
        const bool needs_interface = is_numeric && !node_is_advertised(&rescue->node) && !stays_on_loopback;
        char *choices = "";

        if (needs_interface && !node_has_interface_at(peers.host, &choices))
                tool_die(EXIT_USAGE,
                         "the other hosts need an address of this one: expected \"dlockctl %s ADDRESS\"%s%s", command,
                         *choices ? ", with an ADDRESS such as " : "", choices);
        return peers;
}

/* --- the source --- */

/* Returns true if the node is the only member, and its data is sound. That is its state just after a rescue. */
static bool works_alone(const struct rescue_facts *facts)
{
        return facts->members == 1 && !facts->needs_rescue;
}

static void plan_recovery(struct rescue *rescue)
{
        if (!*rescue->local.cluster)
                tool_die(EXIT_USAGE,
                         "this host has no database to recover from: run this command on a surviving host, "
                         "or \"dlockctl restore FILE\" with a backup");
        rescue->source = rescue->local;
        rescue->is_repeated = rescue->local.was_rescued && works_alone(&rescue->local);
}

/* Returns true if the local database is the result of an earlier attempt at this same restore.
 *
 * The note alone does not prove that, because the attempt may have been interrupted before it replaced the database.
 * But a token is the index of an entry, so a restore with tokens above 5000 makes a log that has reached entry 5000.
 * The log must also have reached --tokens-above, which the user may have raised since. */
static bool is_restored_already(const struct rescue *rescue, const char *note)
{
        const uint64_t entry = rescue->local.entry, noted = read_number(note, "tokens_above");
        const bool is_same_backup = strcmp(fields_get(note, "backup"), rescue_name_backup(rescue)) == 0;
        const bool has_high_tokens = entry >= noted && entry >= rescue->options->tokens_above;

        return is_same_backup && has_high_tokens && works_alone(&rescue->local);
}

static void plan_restore(struct rescue *rescue)
{
        const char *note = node_read_file(RESCUE_NOTE), *output;
        /* B3: new tokens must be above those of an earlier restore, and those of the local database. No token of a
         * database is higher than the index of its last entry. */
        const uint64_t highest_known_token = MAX(read_number(note, "tokens_above"), rescue->local.entry);

        rescue->token_floor = MAX(highest_known_token, rescue->options->tokens_above);
        rescue->is_new_host = !rescue->has_chosen_node && !*note;
        /* An interrupted restore may have ended its node already. Without a note, the number is 0, for dlock-leader. */
        if (!rescue->has_chosen_node)
                rescue->node = node_read_settings((unsigned)read_number(note, "number"));
        node_require_success(rescue_run_dlockd(rescue, rescue->node.number, rescue->backup, "--facts", &output));
        rescue->source = read_facts(output);
        rescue->is_repeated = is_restored_already(rescue, note);
}

/* --- refusals --- */

static bool has_working_cluster(const struct tool *tool)
{
        _cleanup_dlock_ struct dlock *dlock = NULL;

        tool_require(tool_new_handle(tool, tool->servers, &dlock));
        return node_has_caught_up(dlock);
}

/* B1: a rescue must not make a second cluster beside one that works. */
static void refuse_living_cluster(const struct rescue_facts *facts)
{
        if (*facts->member_with_majority)
                tool_die(EXIT_USAGE,
                         "a majority of the cluster still works, with %s: to give this host a new node, run "
                         "\"dlockctl invite\" there; to give it up, first run \"" UNITS_STOP_ALL "\" on all hosts",
                         facts->member_with_majority);
        if (*facts->member_in_new_cluster)
                tool_die(EXIT_USAGE,
                         "%s is in a new cluster already: run \"dlockctl invite\" there, and the printed command here",
                         facts->member_in_new_cluster);
}

static void refuse_needless_rescue(const struct rescue *rescue)
{
        const struct rescue_facts *local = &rescue->local;
        /* A cluster of one node always has a majority. It may still need a rescue, for damage or repeated tokens. */
        const bool is_alone_and_unsound = local->members == 1 && local->needs_rescue;
        /* If the node is merely stopped, starting it may bring the cluster back. That is so if it needs no rescue,
         * because it is the only voter and is sound. It is also so if it makes a majority with the running voters. */
        const bool completes_majority = *local->running_member && local->enough_voters && !local->damaged;
        const bool is_start_enough = !local->node_runs && (!local->needs_rescue || completes_majority);

        refuse_living_cluster(&rescue->source);
        refuse_living_cluster(local);
        if (!is_alone_and_unsound && has_working_cluster(rescue->tool))
                tool_die(EXIT_USAGE,
                         "a majority of this host's cluster still works: \"dlockctl invite\" adds hosts to it; "
                         "to give it up, first run \"" UNITS_STOP_ALL "\" on all hosts");
        if (!rescue->backup && is_start_enough)
                tool_die(EXIT_USAGE,
                         "the cluster has a majority with the node of this host: run \"systemctl start %s\"",
                         units_of(rescue->node.number).service);
}

void rescue_make_plan(struct rescue *rescue)
{
        /* A plan may be made twice, so forget all but the command line. */
        *rescue = (struct rescue){ .tool = rescue->tool, .backup = rescue->backup, .address = rescue->address };
        rescue->options = rescue->tool->options;
        rescue->local = read_facts("");

        /* Each existing node of this host is marked to end. The chosen one is unmarked below. */
        for (struct node_settings node = { 0 }; node_next(&node);)
                if (node.database || units_is_in_use(node.number)) {
                        rescue->ends[node.number] = true;
                        choose_node_if_better(rescue, &node);
                }
        if (rescue->backup)
                plan_restore(rescue);
        else
                plan_recovery(rescue);
        rescue->ends[rescue->node.number] = false;
        if (!*rescue->node.socket)
                tool_die(EXIT_USAGE, "%s: expected the path of a socket at the start of clients",
                         units_settings_file(rescue->node.number));
        if (!rescue->is_repeated)
                refuse_needless_rescue(rescue);
        rescue->sets_new_wait =
                rescue->is_repeated && rescue->options->grants_after_ms >= 0 && rescue->local.grants_wait;
        rescue->peers = rescue->address ? node_read_address(rescue->address) : require_configured_address(rescue);
}

/* --- what is shown --- */

static void show_source(const struct rescue *rescue)
{
        const struct rescue_facts *facts = &rescue->source;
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
        if (rescue->backup && rescue->token_floor == 0 && now_ms < wall_ms)
                tool_say(
                        "This host's clock is behind the backup, so the tokens of an earlier restore may repeat. "
                        "Set the clock, or add --tokens-above.");
}

/* NULL: no node is known to have more than the source. */
static const char *find_newer(const struct rescue *rescue)
{
        if (*rescue->source.newer_member)
                return rescue->source.newer_member;
        if (strcmp(rescue->source.cluster, rescue->local.cluster) == 0 && is_newer(&rescue->local, &rescue->source))
                return phrase("%s on %s", rescue->local.name, host_own_name());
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
        if (!*rescue->source.silent)
                return;
        tool_say("No answer came from %s.", rescue->source.silent);
        if (rescue->source.has_trusted_key && !rescue_moves_node(rescue))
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
        const char *newer = find_newer(rescue), *unit = units_of(rescue->node.number).service;

        show_source(rescue);
        if (newer)
                tool_say("%s has newer data. To lose less, run \"dlockctl recover\" there instead.", newer);
        else if (*rescue->source.running_member)
                tool_say("%s still runs, without a majority.", rescue->source.running_member);
        show_silent_hosts(rescue);
        if (!rescue->backup && rescue->source.members > 1)
                tool_say(
                        "Recover only one host. Two recovered hosts can both grant locks, "
                        "unless they meet while grants wait.");
        if (rescue->node.database)
                tool_say("The present database of %s is kept under another name.", unit);
        else
                tool_say("Rules that name the node of %s then admit the users of this host.", unit);
}

/* The lock-delay adds some seconds to a lease of whole hours. They are left out: 2 h and 15 s is shown as "2 h". */
static const char *format_wait(uint64_t ms)
{
        return ms >= HOUR_MS && ms % HOUR_MS < 60000 ? phrase("%" PRIu64 " h", ms / HOUR_MS) : words_duration(ms);
}

static void show_wait(const struct rescue *rescue)
{
        uint64_t wait_ms = rescue->source.grants_after_ms;

        if (wait_ms == 0)
                tool_say("Grants do not wait.");
        else if (rescue->options->grants_after_ms >= 0)
                tool_say("Grants wait for %s, as --grants-after says.", format_wait(wait_ms));
        else
                tool_say("Grants wait for %s, until all earlier leases have expired. --grants-after changes that.",
                         format_wait(wait_ms));
}

void rescue_show_plan(const struct rescue *rescue)
{
        const struct rescue_facts *facts = &rescue->source;

        if (rescue->tool->json) {
                tool_put_json(JSON_OBJECT(JSON_STRING("unit", units_of(rescue->node.number).service),
                                          JSON_BOOL("repeated", rescue->is_repeated),
                                          JSON_NUMBER("index", facts->entry), JSON_NUMBER("locks", facts->locks),
                                          JSON_BOOL("damaged", facts->damaged), JSON_TEXT("newer", find_newer(rescue)),
                                          JSON_TEXT("silent", facts->silent),
                                          JSON_NUMBER("grants_after_ms", facts->grants_after_ms)));
                return;
        }
        if (rescue->is_repeated)
                tool_say("This host has its new cluster already. This starts it if necessary, and makes a new code.");
        else
                show_new_cluster(rescue);
        if (!rescue->is_repeated || rescue->sets_new_wait)
                show_wait(rescue);
        for (unsigned number = 0; number < UNITS_NODES; number++)
                if (rescue->ends[number])
                        tool_say("This disables %s, and renames its state directory.", units_of(number).service);
}
