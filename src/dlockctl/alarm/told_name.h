/* told_name.h - names the lock that records an announced problem (told.h), and reads such a name.
 *
 * In "dlock/alarm/mail/job/backup", the program's lock is followed by a "folder" for the topic, and the subject. */
#pragma once

#include "report/problems.h"

struct told_name {
        enum problem_topic topic;
        bool is_of_user;
};

/* Returns a phrase. */
const char *told_name_make(const char *program_lock, const struct problem *problem);
/* The lock must begin with program_lock. Returns false if no known folder follows. */
bool told_name_parse(const char *program_lock, const char *lock, struct told_name *ret_name);
