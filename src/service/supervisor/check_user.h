/* check_user.h - takes the supervisor's rights away from the process that runs a health check (ADD-ONS.md V7). */
#pragma once

/* The user of the check, as in User=, Group= and SupplementaryGroups= of a unit. Each is a name or a number. "groups"
 * has one group on each line. */
struct check_user {
        const char *user, *group, *groups;
};

/* Becomes that user if the process is root, and in any case drops all capabilities for ever. Returns 0, -ENOENT for an
 * unknown user or group or too many groups, or another -errno. After an error, the process must run nothing. */
int check_user_become(const struct check_user *user);
