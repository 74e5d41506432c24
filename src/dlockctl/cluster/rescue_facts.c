/* rescue_facts.c - runs dlockd, and reads the KEY=VALUE lines that dlockd/rescue.c prints. */
#include "rescue_facts.h"

#include <inttypes.h>

#include "node.h"

static int run_dlockd(const struct rescue_request *request, unsigned number, const char *mode, enum rescue_task task,
                      uint64_t token_floor, const char **ret_output)
{
        const char *task_option = task == RESCUE_WRITE_DATABASE ? "--accept-loss" : "--facts";
        const char *words[5] = { mode, task_option }; /* the last one stays NULL */
        size_t count = 2;

        if (request->grants_after_ms >= 0)
                words[count++] = phrase("--grants-after=%" PRId64 "ms", request->grants_after_ms);
        if (token_floor > 0)
                words[count++] = phrase("--tokens-above=%" PRIu64, token_floor);
        return node_run_dlockd(words, number, ret_output);
}

int rescue_run_recover(const struct rescue_request *request, unsigned number, enum rescue_task task,
                       const char **ret_output)
{
        return run_dlockd(request, number, "--recover", task, /* token_floor= */ 0, ret_output);
}

int rescue_run_restore(const struct rescue_request *request, unsigned number, uint64_t token_floor,
                       enum rescue_task task, const char **ret_output)
{
        return run_dlockd(request, number, phrase("--restore=%s", request->backup), task, token_floor, ret_output);
}

struct rescue_facts rescue_facts_parse(const char *output)
{
        return (struct rescue_facts){
                .cluster = fields_get(output, "cluster"),
                .name = fields_get(output, "name"),
                .running_member = fields_get(output, "runs"),
                .member_with_majority = fields_get(output, "works"),
                .member_in_new_cluster = fields_get(output, "succeeded"),
                .newer_member = fields_get(output, "newer"),
                .silent = fields_get(output, "silent"),
                .term = fields_get_number(output, "term"),
                .entry = fields_get_number(output, "entry"),
                .wall_ms = fields_get_number(output, "wall_ms"),
                .locks = fields_get_number(output, "locks"),
                .tokens_above = fields_get_number(output, "tokens_above"),
                .grants_after_ms = fields_get_number(output, "grants_after_ms"),
                .members = fields_get_number(output, "members"),
                .guests_and_witnesses = fields_get_number(output, "guests_and_witnesses"),
                .needs_rescue = fields_get_number(output, "needed") != 0,
                .grants_wait = fields_get_number(output, "waits") != 0,
                .node_runs = fields_get_number(output, "node_runs") != 0,
                .damaged = fields_get_number(output, "damaged") != 0,
                .unchecked = fields_get_number(output, "unchecked") != 0,
                .was_rescued = fields_get_number(output, "was_rescued") != 0,
                .enough_voters = fields_get_number(output, "enough_voters") != 0,
                .has_trusted_key = fields_get_number(output, "has_trusted_key") != 0,
        };
}

bool rescue_facts_are_newer(const struct rescue_facts *facts, const struct rescue_facts *other)
{
        if (facts->term != other->term)
                return facts->term > other->term;
        return facts->entry > other->entry;
}

bool rescue_facts_have_data(const struct rescue_facts *facts)
{
        return facts->cluster[0] != '\0';
}
