/* locks.h - the commands about locks. Each asks the library, and prints the answer as text or JSON.
 *
 *   for holders      lock.c, unlock.c (holds.c picks one of several holds), renew.c
 *   to look          check.c (holder.c names the holder), show.c (last_hold.c finds the last one), list.c, history.c
 *   for operators    break.c, evict.c, reset_period.c
 *   for resources    fence.c refuses former holders, and target.c replaces a file for it
 *   to measure       bench.c */
#pragma once

#include "dlockctl/tool.h"

int command_bench(struct tool *tool, char **operands);
int command_break(struct tool *tool, char **operands);
int command_check(struct tool *tool, char **operands);
int command_evict(struct tool *tool, char **operands);
int command_fence(struct tool *tool, char **operands);
int command_history(struct tool *tool, char **operands);
int command_list(struct tool *tool, char **operands);
int command_preempt(struct tool *tool, char **operands);
int command_renew(struct tool *tool, char **operands);
int command_reset_period(struct tool *tool, char **operands);
int command_show(struct tool *tool, char **operands);
int command_release(struct tool *tool, char **operands);

/* Reads the value of --since into a struct tool. False: it is no time. */
bool history_parse_since(const char *text, void *tool);

extern const char bench_details[], break_details[], check_details[], evict_details[], fence_details[],
        history_details[], list_details[], reset_period_details[], show_details[];
