#include "default.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "alarm.h"
#include "base/alloc.h"
#include "base/os/file.h"
#include "base/parse.h"
#include "base/text.h"
#include "dlockctl/jobs_read.h"
#include "news.h"

/* This file has the number of looks in a row in which the default has waited for another program. */
#define FILE_WAITS "default-waits"
/* Another host looks within 6 minutes, and may need 3 more to send. Two waits give it 10. */
static constexpr uint64_t WAITS_MAX = 2;

bool default_alarm_is(const char *program)
{
        return strcmp(program, ALARM_DEFAULT) == 0 && !file_may_exist(alarm_config_path(ALARM_PROGRAMS, program));
}

bool default_alarm_is_turned_off(void)
{
        return access(alarm_config_path(ALARM_DEFAULT_OFF, nullptr), F_OK) == 0;
}

/* A test uses DLOCK_CONFIG_DIR to act as another host, which must not mail through this one. */
static bool has_sendmail(void)
{
        if (getenv("DLOCK_CONFIG_DIR"))
                return access(alarm_config_path("sendmail", nullptr), X_OK) == 0;
        return access("/usr/sbin/sendmail", X_OK) == 0 || access("/usr/local/sbin/sendmail", X_OK) == 0;
}

bool default_alarm_can_send(void)
{
        return has_sendmail() && !default_alarm_is_turned_off();
}

/* --- the programs of other hosts --- */

struct programs {
        char **names; /* owned, as is each name */
        size_t count, capacity;
};

static void programs_done(struct programs *programs)
{
        for (size_t i = 0; i < programs->count; i++)
                free(programs->names[i]);
        free((void *)programs->names);
}

/* The cluster has a job for each program that has sent a message or a test. */
static void add_other_program(const struct job *job, void *data)
{
        struct programs *programs = data;
        const char *name = text_after(job->name, RULE_ALARM);

        if (!name || job->removed || strcmp(name, ALARM_DEFAULT) == 0)
                return;
        ARRAY_RESERVE(programs->names, programs->capacity, programs->count + 1);
        programs->names[programs->count++] = alloc_text(name, strlen(name));
}

enum backlog {
        BACKLOG_NONE,      /* the program has nothing to say */
        BACKLOG_FIRST,     /* it has a message, and no open problem that it has told */
        BACKLOG_FOLLOW_UP, /* it has a message, and has told of problems whose end people await */
        BACKLOG_UNKNOWN,
};

static enum backlog find_backlog(const struct tool *tool, const char *program, struct problem_cache *cache)
{
        const struct sender sender = {
                .tool = tool,
                .program = program,
                .lock = phrase(RULE_ALARM "%s", program),
                .cache = cache,
        };
        _cleanup_(news_done) struct news news = {};

        if (news_find(&sender, &news) != EXIT_YES)
                return BACKLOG_UNKNOWN;
        news_add_events(&sender, &news);
        if (!news.is_due)
                return BACKLOG_NONE;
        return news.changes.told.count == 0 ? BACKLOG_FIRST : BACKLOG_FOLLOW_UP;
}

enum others { OTHERS_DO_NOT_COUNT, OTHERS_HAVE_TOLD, OTHERS_MAY_TELL };

/* That a program is known proves nothing, because its host may be dead. Only what it has told counts. */
static enum others judge_others(const struct tool *tool, struct problem_cache *cache)
{
        _cleanup_(programs_done) struct programs others = {};

        if (find_backlog(tool, ALARM_DEFAULT, cache) != BACKLOG_FIRST)
                return OTHERS_DO_NOT_COUNT;
        if (jobs_read(tool, /* name= */ nullptr, /* consistent= */ false, add_other_program, &others) != EXIT_YES)
                return OTHERS_DO_NOT_COUNT;
        for (size_t i = 0; i < others.count; i++)
                if (find_backlog(tool, others.names[i], cache) == BACKLOG_NONE)
                        return OTHERS_HAVE_TOLD;
        return others.count > 0 ? OTHERS_MAY_TELL : OTHERS_DO_NOT_COUNT;
}

/* Returns false if the waits are used up. So it does if they cannot be counted, because they would never end. */
static bool wait_once_more(void)
{
        _cleanup_free_ char *text = nullptr;
        const int r = file_read_text(alarm_state_path(FILE_WAITS), &text);
        uint64_t waits = 0;

        if (r != -ENOENT && (r < 0 || !parse_u64(text, &waits)))
                return false;
        if (waits >= WAITS_MAX)
                return false;
        return alarm_write_private(alarm_state_path(nullptr), FILE_WAITS, phrase("%" PRIu64, waits + 1)) == EXIT_YES;
}

bool default_alarm_gives_way(const struct tool *tool, struct problem_cache *cache)
{
        const enum others others = judge_others(tool, cache);

        if (others == OTHERS_MAY_TELL)
                return wait_once_more();
        (void)unlink(alarm_state_path(FILE_WAITS));
        return others == OTHERS_HAVE_TOLD;
}
