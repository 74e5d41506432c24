/* table_records.h - the jobs that the cluster has in one named table, including the deleted ones.
 *
 * A struct job is large, so a record keeps only what a deploy needs. Its strings are phrases (base/phrase.h). */
#pragma once

#include "dlockctl/jobs_read.h"

struct table_record {
        const char *name, *schedule;
        uint32_t hash;           /* of its user and command */
        uint64_t pause_id;       /* 0: it is not paused */
        uint64_t done_wall_ms;   /* the last due time that had a run, or the time of its declaration */
        uint64_t changed_age_ms; /* when a deploy last declared or deleted it */
        uint64_t grace_ms;
        bool is_deleted, is_running, has_hosts, lists_this_host;
};

struct table_records {
        struct table_record *all; /* the owner frees it */
        size_t count, capacity;
};

/* Replaces *records by what the leader confirms. A failure ends dlockctl. */
void table_records_read(const struct tool *tool, const char *table, struct table_records *records);
void table_records_append(struct table_records *records, const struct job *job, uint32_t hash);
/* Returns NULL if there is none. */
const struct table_record *table_records_find(const struct table_records *records, const char *name);
