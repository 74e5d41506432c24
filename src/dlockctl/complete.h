/* complete.h - "dlockctl --complete WORD...": what the last word of a command line can become, for shells. */
#pragma once

struct completion;
struct job;

/* Offers the words that a value or an operand can be. */
typedef void complete_word(struct completion *line);
complete_word complete_commands, complete_files, complete_hosts, complete_jobs, complete_locks, complete_nodes,
        complete_program, complete_rules, complete_servers, complete_services, complete_units, complete_verbs;

/* Offers the word if it begins with what is typed. */
void complete_offer(const struct completion *line, const char *word, const char *about);
/* Calls each for the jobs of the cluster, if that answers. */
void complete_each_job(struct completion *line, void (*each)(const struct job *job, void *data), void *data);
void complete_line(char **words, int count);
