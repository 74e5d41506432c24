/* cluster.h - the commands about nodes, and about this client.
 *
 *   to look          status.c, status_problems.c, members.c
 *   the first host   create.c
 *   to add a host    invite.c makes a code, and trial.c ends a trial first. join.c uses the code: see join.h
 *   for operators    transfer.c, remove.c, backup.c
 *   this client      whoami.c, forget_cluster.c
 *
 * units.c knows the units of this host's nodes. program.c runs systemctl and dlockd, and fields.c reads their
 * output. */
#pragma once

#include "dlockctl/tool.h"

struct problems;

/* Prints the first problems, up to most. */
void problems_print(const struct problems *problems, size_t most);
/* "dlockctl status --problems". Returns the exit status. */
int problems_show(struct tool *tool);

int command_backup(struct tool *tool, char **operands);
int command_create(struct tool *tool, char **operands);
int command_forget_cluster(struct tool *tool, char **operands);
int command_invite(struct tool *tool, char **operands);
int command_join(struct tool *tool, char **operands);
int command_members(struct tool *tool, char **operands);
int command_remove(struct tool *tool, char **operands);
int command_status(struct tool *tool, char **operands);
int command_transfer(struct tool *tool, char **operands);
int command_whoami(struct tool *tool, char **operands);

/* The table of "dlockctl members" on a terminal. */
void members_print_table(const struct members *members);

extern const char backup_details[], create_details[], invite_details[], join_details[], members_details[],
        remove_details[], status_details[], transfer_details[];
