/* job_table.h - the names that belong to a named table of jobs.
 *
 * "dlockctl job apply --table shop" calls its job "bill" "shop::bill", and holds the lock "dlock/table/shop" meanwhile.
 * The name alone does not put a job into a table, because any job may have such a name. Its record says so. */
#pragma once

#include <string.h>

#include "format/rule.h"

#define JOB_TABLE_MARK "::"
#define JOB_TABLE_LOCK RULE_RESERVED "table/"

static inline bool job_table_is_letter(char letter)
{
        const bool is_alphabetic = (letter >= 'a' && letter <= 'z') || (letter >= 'A' && letter <= 'Z');

        return is_alphabetic || (letter >= '0' && letter <= '9') || letter == '-' || letter == '_' || letter == '.';
}

/* Returns the length of the table's name at the start of a job's name, or 0 if no table can have this job. */
static inline size_t job_table_measure(const char *job_name)
{
        size_t size = 0;

        while (job_table_is_letter(job_name[size]))
                size++;
        if (job_name[0] == '-' || size > LIMIT_TABLE_NAME_BYTES)
                return 0;
        return strncmp(job_name + size, JOB_TABLE_MARK, strlen(JOB_TABLE_MARK)) == 0 ? size : 0;
}
