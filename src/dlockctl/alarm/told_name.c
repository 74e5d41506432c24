#include "told_name.h"

#include <string.h>

#include "base/id128.h"
#include "base/os/random.h"
#include "base/text.h"

/* The cluster stores these names, so they never change. Some kinds of problems have a folder of their own. The last
 * matching row counts, so such a row must follow the general row of its topic. */
static const struct folder {
        const char *name;
        enum problem_topic topic;
        bool is_of_user;             /* for the jobs of users other than root */
        enum problem_kind only_kind; /* 0: any kind */
} folders[] = {
        { .name = "service/", .topic = TOPIC_SERVICE },
        { .name = "crashes/", .topic = TOPIC_SERVICE, .only_kind = PROBLEM_SERVICE_CRASHING },
        { .name = "outages/", .topic = TOPIC_SERVICE, .only_kind = PROBLEM_SERVICE_UNRELIABLE },
        { .name = "voter/", .topic = TOPIC_VOTER },
        { .name = "member/", .topic = TOPIC_VOTER, .only_kind = PROBLEM_MEMBER_AWAY },
        { .name = "links/", .topic = TOPIC_LINKS },
        { .name = "job/", .topic = TOPIC_JOB },
        { .name = "user-job/", .topic = TOPIC_JOB, .is_of_user = true },
        { .name = "lock/", .topic = TOPIC_LOCK },
        { .name = "reboots/", .topic = TOPIC_REBOOTS },
        { .name = "map/", .topic = TOPIC_MAP },
        { .name = "maps/", .topic = TOPIC_AGREEMENT },
        { .name = "disk/", .topic = TOPIC_DISK },
        { .name = "writes/", .topic = TOPIC_WRITES },
        { .name = "host/", .topic = TOPIC_HOST },
        { .name = "limit/", .topic = TOPIC_LIMIT },
        { .name = "alarm/", .topic = TOPIC_ALARM },
        { .name = "schedules/", .topic = TOPIC_JOB_SCHEDULES },
        { .name = "user-schedules/", .topic = TOPIC_JOB_SCHEDULES, .is_of_user = true },
        { .name = "job-host/", .topic = TOPIC_JOB_HOST },
        { .name = "user-job-host/", .topic = TOPIC_JOB_HOST, .is_of_user = true },
        { .name = "processes/", .topic = TOPIC_JOB_PROCESSES },
        { .name = "user-processes/", .topic = TOPIC_JOB_PROCESSES, .is_of_user = true },
        { .name = "runner/", .topic = TOPIC_JOB_USER },
        { .name = "user-runner/", .topic = TOPIC_JOB_USER, .is_of_user = true },
};

static bool belongs_in(const struct folder *folder, const struct problem *problem)
{
        if (folder->only_kind != 0 && folder->only_kind != problem->kind)
                return false;
        return folder->topic == problem->topic && folder->is_of_user == problem->is_of_user;
}

const char *told_name_make(const char *program_lock, const struct problem *problem)
{
        const char *prefix = "";
        char random[ID128_TEXT_BYTES];

        for (size_t i = 0; i < ARRAY_SIZE(folders); i++)
                if (belongs_in(&folders[i], problem))
                        prefix = phrase("%s/%s", program_lock, folders[i].name);
        /* The subject is read back from the note. So if it is too long for the name, a random text can replace it. */
        if (strlen(prefix) + strlen(problem->subject) > DLOCK_NAME_MAX)
                return phrase("%s%s", prefix, id128_format(id128_random(), random));
        return phrase("%s%s", prefix, problem->subject);
}

bool told_name_parse(const char *program_lock, const char *lock, struct told_name *ret_name)
{
        const char *path = text_after(lock + strlen(program_lock), "/");

        if (!path)
                return false;
        for (size_t i = 0; i < ARRAY_SIZE(folders); i++)
                if (text_after(path, folders[i].name)) {
                        *ret_name =
                                (struct told_name){ .topic = folders[i].topic, .is_of_user = folders[i].is_of_user };
                        return true;
                }
        return false;
}
